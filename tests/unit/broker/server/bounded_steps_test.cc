// Work that grows with the number of partitions is done in steps, and is not repeated for unchanged state.
#include <algorithm>
#include <chrono>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

#include "broker/api/services/services.h"
#include "broker/control/controller/planner.h"
#include "broker/control/controller/writer.h"
#include "broker/data/produce/produce_shard.h"
#include "broker/replica/partition/partition_walk.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/metadata.h"
#include "reactor/core/work_budget.h"
#include "tests/unit/broker/served_broker.h"

namespace pelton::broker::bounded_steps_test {
namespace {

constexpr size_t kMaxReplayedRecords = WorkBudget::kMaxUnits / WorkBudget::kExpensive;

class BoundedStepsTest : public ::testing::Test {
 protected:
  BrokerShard& shard(ShardId id) { return broker_.server->shard(id); }

  // Returns without waiting for the response.
  void request_topic(int32_t partitions) {
    proto::CreateTopicsRequest::CreatableTopic topic{
        .name = "t", .num_partitions = partitions, .replication_factor = 1};
    proto::CreateTopicsRequest request;
    request.topics = {&topic, 1};
    request.timeout_ms = 10'000;
    broker_.send(request, 7);
  }
  size_t replayed_partitions() {
    const TopicInfo* topic = broker_.server->planner().writer().state().find("t");
    return topic == nullptr ? 0 : topic->partitions.size();
  }

  template <class Done>
  void run_timers_until(const Done& done) {
    auto end = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (!done()) {
      ASSERT_LT(std::chrono::steady_clock::now(), end) << "nothing more happens";
      broker_.turn_until([turns = 0]() mutable { return ++turns > 10; });
    }
  }
  std::string watermarks_path() { return broker_.data() + "/replication-offset-checkpoint"; }
  bool has_watermark(const std::string& line) {
    std::ifstream file(watermarks_path());
    return std::string(std::istreambuf_iterator<char>(file), {}).contains("\n" + line + "\n");
  }

  test::ServedBroker broker_;
};

TEST_F(BoundedStepsTest, WalkVisitsEachPartitionOfItsShardOnce) {
  broker_.start();
  broker_.create_topic("b", 7);
  broker_.create_topic("a", 10);
  std::vector<std::pair<std::string, int32_t>> visited;
  PartitionWalk walk;
  for (walk.start(shard(1)); !walk.finished();) {
    size_t before = visited.size();
    WorkBudget budget(shard(1).shard.io(), /*ends_at_random=*/false);
    WorkStep step(budget);
    walk.step(shard(1), step, WorkBudget::kMaxUnits / 3,
              [&](Partition& each) { visited.emplace_back(each.id().topic, each.id().partition); });
    ASSERT_LE(visited.size() - before, 3U);
  }
  EXPECT_EQ(visited.size(), shard(1).partitions->size());
  EXPECT_EQ(std::ranges::adjacent_find(visited, std::greater_equal()), visited.end());
}

TEST_F(BoundedStepsTest, LargeTopicIsDeletedInSteps) {
  broker_.start();
  broker_.create_topic("t", 800);
  std::string_view name = "t";
  proto::DeleteTopicsRequest request;
  request.topic_names = {&name, 1};
  request.timeout_ms = 10'000;
  broker_.send(request, 5);
  size_t left = shard(1).partitions->size();
  broker_.turn_until([&] {
    const size_t before = std::exchange(left, shard(1).partitions->size());
    EXPECT_LE(before - left, WorkBudget::kMaxUnits / WorkBudget::kExpensive + 4);
    return left == 0;
  });
  proto::DeleteTopicsResponse response;
  broker_.receive(response, 5);
  ASSERT_EQ(response.responses.size(), 1U);
  EXPECT_EQ(response.responses[0].error_code, 0);
  EXPECT_EQ(shard(0).partitions->size(), 0U);
}

TEST_F(BoundedStepsTest, InvalidBatchesUseUpTheDecompressionBudget) {
  constexpr size_t kPartitions = 20;
  broker_.shuffle = false;  // The request must be checked in one iteration.
  broker_.start();
  broker_.create_topic("t", kPartitions, {{"max.decompressed.message.bytes", "1000"}});
  proto::BatchBuilder builder({.codec = proto::Codec::kZstd});
  builder.append(shard(0).shard.loop().wall_ms(), std::nullopt, std::vector<uint8_t>(400'000));
  std::vector<uint8_t> batch;
  ASSERT_TRUE(builder.build(batch).has_value());
  std::vector<proto::ProduceRequest::PartitionProduceData> partitions(kPartitions);
  for (size_t i = 0; i < kPartitions; ++i)
    partitions[i] = {.index = static_cast<int32_t>(i), .records = proto::Records::of(batch)};
  proto::ProduceRequest::TopicProduceData topic{.name = "t", .partition_data = partitions};
  broker_.send(proto::ProduceRequest{.acks = 1, .timeout_ms = 10'000, .topic_data = {&topic, 1}}, 9);

  auto is_used_up = [&](ShardId id) {
    return !shard(id).services->produce.may_work_inline(shard(id).shard.loop().now_ns(), batch.size());
  };
  broker_.turn_until([&] { return is_used_up(0) || is_used_up(1); });
  proto::ProduceResponse response;
  broker_.receive(response, 9);
  ASSERT_EQ(response.responses[0].partition_responses.size(), kPartitions);
  for (const auto& row : response.responses[0].partition_responses)
    EXPECT_EQ(static_cast<proto::ErrorCode>(row.error_code), proto::ErrorCode::kInvalidRecord);
}

TEST_F(BoundedStepsTest, LargeChangeIsReplayedInSteps) {
  constexpr size_t kPartitions = 2 * kMaxReplayedRecords + 10;
  broker_.start();
  request_topic(kPartitions);
  size_t replayed = 0;
  broker_.turn_until([&] {
    size_t before = std::exchange(replayed, replayed_partitions());
    EXPECT_LE(replayed - before, kMaxReplayedRecords);
    return shard(1).catalog->find("t") != nullptr;
  });
  EXPECT_EQ(shard(1).catalog->partition_count(), kPartitions);
}

TEST_F(BoundedStepsTest, ShutdownDuringReplayKeepsTheChange) {
  constexpr size_t kPartitions = 2 * kMaxReplayedRecords + 10;
  broker_.start();
  request_topic(kPartitions);
  broker_.turn_until([&] { return replayed_partitions() > 0; });
  ASSERT_LT(replayed_partitions(), kPartitions);
  broker_.server->planner().writer().stop();
  EXPECT_EQ(broker_.server->planner().writer().snapshot()->partition_count(), kPartitions);
  EXPECT_TRUE(broker_.stop());
  broker_.start();
  EXPECT_EQ(shard(0).catalog->partition_count(), kPartitions);
}

TEST_F(BoundedStepsTest, LargeMetadataResponsesAreBuiltOneAtATimeAndCached) {
  broker_.start();
  broker_.create_topic("a", 4'000);
  broker_.create_topic("b", 1);
  auto set_building = [&](bool building) {
    for (ShardId id : {0, 1}) shard(id).kept_metadata.set_building(building);
  };
  proto::MetadataRequest request;
  request.topics.reset();
  set_building(true);
  broker_.send(request, 12);
  broker_.turn_until([turns = 0]() mutable { return ++turns > 50; });
  EXPECT_EQ(shard(0).requests_in_flight + shard(1).requests_in_flight, 1U);
  set_building(false);
  proto::MetadataResponse response;
  broker_.receive(response, 12);
  ASSERT_EQ(response.topics.size(), 2U);
  EXPECT_EQ(response.topics[0].partitions.size(), 4'000U);
  EXPECT_EQ(response.topics[1].name, "b");

  EXPECT_FALSE(shard(0).kept_metadata.is_building() || shard(1).kept_metadata.is_building());
  set_building(true);  // A cached response does not wait.
  broker_.send(request, 12);
  broker_.receive(response, 12);
  EXPECT_EQ(response.topics.size(), 2U);
}

TEST_F(BoundedStepsTest, CheckpointsAreWrittenOnlyAfterAChange) {
  broker_.config.high_watermark_checkpoint_interval_ms = 1;
  broker_.start();
  broker_.create_topic("t", 2);
  run_timers_until([&] { return has_watermark("t 0 0") && has_watermark("t 1 0"); });
  auto pass_rounds = [&] {
    auto end = std::chrono::steady_clock::now() + std::chrono::milliseconds(100);
    run_timers_until([&] { return std::chrono::steady_clock::now() > end; });
  };
  ASSERT_EQ(broker_.produce("t"), proto::ErrorCode::kNone);
  run_timers_until([&] { return has_watermark("t 0 1"); });
  pass_rounds();
  std::filesystem::remove(watermarks_path());
  pass_rounds();
  EXPECT_FALSE(std::filesystem::exists(watermarks_path()));
  ASSERT_EQ(broker_.produce("t"), proto::ErrorCode::kNone);
  run_timers_until([&] { return has_watermark("t 0 2") && has_watermark("t 1 0"); });
}

TEST_F(BoundedStepsTest, CheckpointRoundDropsEntriesOfUnknownTopics) {
  broker_.config.high_watermark_checkpoint_interval_ms = 1;
  broker_.start();
  broker_.create_topic("t", 1);
  storage::LogDir& directory = shard(0).log_dirs.metadata();
  directory.note_log_start({.id = {"gone", 0}, .log_start_offset = 5});
  run_timers_until([&] { return !directory.checkpoint_of({"gone", 0}); });
  run_timers_until([&] { return has_watermark("t 0 0"); });
}

}  // namespace
}  // namespace pelton::broker::bounded_steps_test
