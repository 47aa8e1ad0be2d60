// The start of a whole broker after a crash.
#include <filesystem>

#include "broker/control/controller/planner.h"
#include "broker/control/controller/writer.h"
#include "proto/messages/metadata.h"
#include "proto/messages/offset_for_leader_epoch.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::unclean_start_test {
namespace {

class UncleanStart : public ::testing::Test {
 protected:
  // Batches of one record, all of the same size.
  void produce(std::string_view name, int batches) {
    for (int i = 0; i < batches; ++i) ASSERT_EQ(broker_.produce(name), proto::ErrorCode::kNone);
  }

  int32_t leader_epoch(std::string_view name) {
    proto::MetadataRequest::MetadataRequestTopic topic;
    topic.name = name;
    proto::MetadataRequest request;
    request.topics = {&topic, 1};
    auto answer = broker_.call<proto::MetadataResponse>(request, 12);
    return answer.topics[0].partitions[0].leader_epoch;
  }

  int64_t end_of_epoch(std::string_view name, int32_t epoch) {
    proto::OffsetForLeaderEpochRequest::OffsetForLeaderPartition partition{.leader_epoch = epoch};
    proto::OffsetForLeaderEpochRequest::OffsetForLeaderTopic topic{.topic = name, .partitions = {&partition, 1}};
    proto::OffsetForLeaderEpochRequest request;
    request.topics = {&topic, 1};
    auto answer = broker_.call<proto::OffsetForLeaderEpochResponse>(request, 4);
    EXPECT_EQ(answer.topics[0].partitions[0].error_code, 0);
    return answer.topics[0].partitions[0].end_offset;
  }

  test::ServedBroker broker_;
};

// A consumer that goes on behind the cut asks where the epoch of its last record has ended.
TEST_F(UncleanStart, WhatIsWrittenBehindACutHasAnEpochOfItsOwn) {
  broker_.start();
  broker_.create_topic("cached", 1, {{"flush.messages", "9223372036854775807"}});
  broker_.create_topic("synced");
  produce("cached", 10);
  produce("synced", 10);
  ASSERT_EQ(leader_epoch("cached"), 0);
  broker_.crash();
  std::string log = broker_.data() + "/cached-0/00000000000000000000.log";
  std::filesystem::resize_file(log, std::filesystem::file_size(log) / 2);
  broker_.start();
  storage::Log& metadata = broker_.server->planner().writer().metadata_log().log();
  EXPECT_EQ(metadata.written_end().offset, metadata.next_offset()) << "before anybody is told of the epoch";
  produce("cached", 10);
  EXPECT_EQ(leader_epoch("cached"), 1);
  EXPECT_EQ(end_of_epoch("cached", 0), 5);
  EXPECT_EQ(end_of_epoch("cached", 1), 15);
  EXPECT_EQ(leader_epoch("synced"), 0) << "nobody has seen what it may have lost";
  ASSERT_TRUE(broker_.stop());
  broker_.start();
  EXPECT_EQ(leader_epoch("cached"), 1) << "a clean stop loses nothing";
}

}  // namespace
}  // namespace pelton::broker::unclean_start_test
