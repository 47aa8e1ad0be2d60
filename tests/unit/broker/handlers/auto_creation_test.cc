// Topics that are made because a client asks for them by name, in a whole broker.
#include <filesystem>
#include <span>
#include <string_view>

#include "proto/messages/metadata.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::auto_creation_test {
namespace {

using proto::ErrorCode;

ErrorCode ask_for(test::ServedBroker& broker, std::string_view name) {
  proto::MetadataRequest::MetadataRequestTopic topic;
  topic.name = name;
  proto::MetadataRequest request;
  request.topics = std::span(&topic, 1);
  request.allow_auto_topic_creation = true;
  auto answer = broker.call<proto::MetadataResponse>(request, 12);
  return static_cast<ErrorCode>(answer.topics[0].error_code);
}

// Its partition would take the place of the metadata log, and the next start would find an empty cluster.
TEST(AutoCreation, TheMetadataLogIsNoTopic) {
  test::ServedBroker broker;
  broker.start();
  broker.create_topic("t");
  EXPECT_EQ(ask_for(broker, "__cluster_metadata"), ErrorCode::kUnknownTopicOrPartition);
  EXPECT_EQ(ask_for(broker, "made"), ErrorCode::kNone);
  for (const auto& entry : std::filesystem::directory_iterator(broker.data())) {
    EXPECT_FALSE(entry.path().string().ends_with("-stray")) << entry.path();
  }
  EXPECT_TRUE(broker.stop());
  broker.start();
  EXPECT_NE(broker.server->shard(0).catalog->find("t"), nullptr);
}

}  // namespace
}  // namespace pelton::broker::auto_creation_test
