#include "broker/monitoring/status/restart_checks.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "broker/core/metadata/metadata_record.h"
#include "broker/core/metadata/replay.h"
#include "proto/messages/metadata_records.h"

namespace pelton::broker::status {
namespace {

const ReplicaKey kProbedKey{Uuid{{7}}, 0};

// The only partition has an in-sync replica on each broker, and min.insync.replicas is 1.
std::shared_ptr<const CatalogSnapshot> in_sync_catalog(int32_t brokers) {
  const BrokerConfig config;
  CatalogReplay replay(1, config);
  MetadataRecords records;
  std::vector<proto::BrokerId> ids;
  std::vector<int32_t> isr;
  for (int32_t id = 1; id <= brokers; ++id) {
    records.add(proto::RegisterBrokerRecord{.broker_id = ids.emplace_back(id), .fenced = false}, 3);
    isr.push_back(id);
  }
  records.add(proto::TopicRecord{"t", kProbedKey.topic_id});
  records.add(
      proto::PartitionRecord{
          .partition_id = 0, .topic_id = kProbedKey.topic_id, .replicas = ids, .isr = isr, .leader = ids[0]},
      0);
  for (size_t i = 0; i < records.count(); ++i) EXPECT_TRUE(replay.apply(records.value(i), 0).has_value());
  return replay.snapshot();
}

TEST(RestartChecksTest, AnIncompleteReplicaHasNotCaughtUp) {
  const auto catalog = in_sync_catalog(2);
  const ReplicasByBroker first{{1, {kProbedKey}}};
  EXPECT_EQ(judge_caught_up(*catalog, 1, {}).obstacle, "");
  EXPECT_EQ(judge_caught_up(*catalog, 1, {}).assumed_copies, first);
  const std::string obstacle = judge_caught_up(*catalog, 1, first).obstacle;
  EXPECT_TRUE(obstacle.starts_with("records are missing or damaged: t-0\n")) << obstacle;
  EXPECT_TRUE(obstacle.contains("--allow-incomplete")) << obstacle;
  EXPECT_EQ(judge_caught_up(*catalog, 2, first).obstacle, "");
}

TEST(RestartChecksTest, TheOnlyCompleteCopyCannotStop) {
  const ReplicasByBroker first{{1, {kProbedKey}}};
  const auto pair = in_sync_catalog(2);
  EXPECT_EQ(judge_can_stop(*pair, 2, {}).obstacle, "");
  EXPECT_EQ(judge_can_stop(*pair, 2, {}).assumed_copies, first);
  const std::string obstacle = judge_can_stop(*pair, 2, first).obstacle;
  EXPECT_TRUE(obstacle.starts_with("would have too few complete copies: t-0\n")) << obstacle;
  EXPECT_TRUE(obstacle.contains("--allow-incomplete")) << obstacle;
  EXPECT_EQ(judge_can_stop(*pair, 1, first).obstacle, "") << "the incomplete replica itself may stop";
  EXPECT_EQ(judge_can_stop(*in_sync_catalog(3), 2, first).obstacle, "") << "a third replica is complete";
  EXPECT_NE(judge_can_stop(*in_sync_catalog(3), 2, first, {3}).obstacle, "") << "it may have copied the gap";
  EXPECT_EQ(judge_can_stop(*in_sync_catalog(3), 2, {}, {1, 3}).obstacle, "");
}

}  // namespace
}  // namespace pelton::broker::status
