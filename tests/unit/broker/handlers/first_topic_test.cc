#include "broker/core/request/first_topic.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "broker/core/config/config_resource.h"
#include "proto/messages/alter_partition_reassignments.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/elect_leaders.h"
#include "proto/messages/incremental_alter_configs.h"
#include "proto/messages/metadata.h"
#include "proto/wire/wire.h"

namespace pelton::broker::first_topic_test {
namespace {

using enum proto::ApiKey;

template <class Message>
void expect_topic(proto::ApiKey api, const Message& message, std::string_view wanted) {
  for (int16_t version = Message::kMinVersion; version <= Message::kMaxVersion; ++version) {
    std::vector<uint8_t> body(message.size(version));
    proto::WireWriter out(body);
    message.encode(out, version);
    EXPECT_EQ(first_topic_name(api, version, body), wanted) << "version " << version;
    for (; !body.empty(); body.pop_back()) {
      const std::string_view found = first_topic_name(api, version, body);
      EXPECT_TRUE(found.empty() || found == wanted) << "version " << version << ", " << body.size() << " bytes";
    }
  }
}

TEST(FirstTopicTest, FindsTheNameInEveryVersion) {
  proto::CreateTopicsRequest::CreatableTopic created{.name = "t"};
  expect_topic(kCreateTopics, proto::CreateTopicsRequest{.topics = {&created, 1}}, "t");

  proto::AlterPartitionReassignmentsRequest::ReassignableTopic moved{.name = "t"};
  expect_topic(kAlterPartitionReassignments, proto::AlterPartitionReassignmentsRequest{.topics = {&moved, 1}}, "t");

  proto::ElectLeadersRequest::TopicPartitions elected{.topic = "t"};
  expect_topic(kElectLeaders, proto::ElectLeadersRequest{.topic_partitions = std::span(&elected, 1)}, "t");

  proto::MetadataRequest::MetadataRequestTopic described{.name = "t"};
  expect_topic(kMetadata, proto::MetadataRequest{.topics = std::span(&described, 1)}, "t");
  expect_topic(kMetadata, proto::MetadataRequest{}, "");
}

TEST(FirstTopicTest, OtherResourcesAreNoTopics) {
  for (const auto type : {ConfigResourceType::kTopic, ConfigResourceType::kBroker}) {
    proto::IncrementalAlterConfigsRequest::AlterConfigsResource resource{.resource_type = static_cast<int8_t>(type),
                                                                         .resource_name = "1"};
    expect_topic(kIncrementalAlterConfigs, proto::IncrementalAlterConfigsRequest{.resources = {&resource, 1}},
                 type == ConfigResourceType::kTopic ? "1" : "");
  }
}

}  // namespace
}  // namespace pelton::broker::first_topic_test
