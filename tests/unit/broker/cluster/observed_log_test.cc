#include "broker/control/cluster/observed_log.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "broker/control/cluster/join_checks.h"
#include "broker/core/metadata/change_walk.h"
#include "proto/messages/metadata_records.h"
#include "reactor/core/work_budget.h"
#include "tests/support/test_io.h"

namespace pelton::broker::observed_log_test {
namespace {

using Buffer = std::vector<uint8_t>;

Uuid id_of(char letter) { return Uuid{{static_cast<uint8_t>(letter)}}; }
proto::TopicRecord topic(std::string_view name) { return {.name = name, .topic_id = id_of(name[0])}; }

template <class... Record>
Buffer batch(SnapshotName start, const Record&... each) {
  MetadataRecords records;
  (records.add(each), ...);
  Buffer bytes = records.batch(0, start.epoch);
  proto::set_base_offset(bytes, start.end_offset);
  return bytes;
}

class StoppedClockIo final : public pelton::test::TestIo {
 public:
  uint64_t now_ns() override { return 1; }
  void poll(ReadyList& /*ready*/, std::optional<uint64_t> /*deadline_ns*/) override {}
};

// Returns the records that create a topic, which is named after its number.
Buffer numbered_topic(int64_t offset, uint32_t number, int32_t partitions) {
  Uuid id = id_of('n');
  std::memcpy(static_cast<void*>(&id), &number, sizeof number);
  MetadataRecords records;
  const std::string name = std::to_string(number);
  records.add(proto::TopicRecord{.name = name, .topic_id = id});
  for (int32_t index = 0; index < partitions; ++index) {
    records.add(proto::PartitionRecord{.partition_id = index, .topic_id = id});
  }
  Buffer bytes = records.batch(0, 1);
  proto::set_base_offset(bytes, offset);
  return bytes;
}

class ObservedLogTest : public ::testing::Test {
 protected:
  void receive(const Buffer& bytes, int64_t high_watermark) {
    ASSERT_TRUE(log.append(bytes, high_watermark));
    ASSERT_TRUE(log.apply_some(SIZE_MAX).value());
  }
  void add_topic(uint32_t number, int32_t partitions) {
    receive(numbered_topic(log.applied_end(), number, partitions), log.applied_end() + 1 + partitions);
  }
  template <class Record>
  void add(const Record& record) {
    receive(batch({log.applied_end(), 1}, record), log.applied_end() + 1);
  }
  std::string topics() {
    std::string names;
    for (const auto& [name, info] : log.state()->topics()) names += name;
    return names;
  }

  int skipped = 0;
  ObservedLog log{[this] {
    auto state = std::make_unique<CatalogReplay>(1, BrokerConfig());
    state->skip_invalid_records([this](const std::string&) { ++skipped; });
    return state;
  }};
};

TEST_F(ObservedLogTest, HoldsABatchUntilAllOfItIsCommitted) {
  receive(batch({0, 1}, topic("a"), topic("b")), 1);
  EXPECT_EQ(topics(), "");
  EXPECT_EQ(log.fetch_position(), (SnapshotName{2, 1}));
  receive({}, 2);
  EXPECT_EQ(topics(), "ab");
}

TEST_F(ObservedLogTest, DivergenceDropsOnlyUncommittedBatches) {
  receive(batch({0, 1}, topic("a")), 0);
  receive(batch({1, 2}, topic("b")), 1);
  log.roll_back();
  EXPECT_EQ(log.fetch_position(), (SnapshotName{1, 1}));
  receive(batch({1, 3}, topic("c")), 2);
  EXPECT_EQ(topics(), "ac");
}

TEST_F(ObservedLogTest, RejectsGapsOlderEpochsAndDamage) {
  receive(batch({0, 2}, topic("a")), 1);
  EXPECT_FALSE(log.append(batch({2, 2}, topic("b")), 9));
  EXPECT_FALSE(log.append(batch({1, 1}, topic("b")), 9));
  Buffer damaged = batch({1, 2}, topic("b"));
  damaged[damaged.size() - 4] ^= 1;
  EXPECT_FALSE(log.append(damaged, 9));
  damaged.pop_back();
  EXPECT_FALSE(log.append(damaged, 9));
  EXPECT_EQ(log.fetch_position(), (SnapshotName{1, 2}));
}

TEST_F(ObservedLogTest, HidesTheStateInsideABatch) {
  ASSERT_TRUE(log.append(batch({0, 1}, topic("a"), topic("b"), topic("c")), 3));
  EXPECT_FALSE(log.apply_some(2).value());
  EXPECT_EQ(log.state(), nullptr);
  ASSERT_TRUE(log.apply_some(2).value());
  EXPECT_EQ(topics(), "abc");
}

TEST_F(ObservedLogTest, NoOpsAndUnfinishedTransactionsChangeNothing) {
  log.state()->snapshot();
  receive(batch({0, 1}, proto::NoOpRecord(), proto::BeginTransactionRecord(), topic("a")), 3);
  receive(batch({3, 2}, proto::AbortTransactionRecord(), proto::BeginTransactionRecord(), topic("b")), 6);
  EXPECT_FALSE(log.state()->has_changes());
  receive(batch({6, 2}, proto::EndTransactionRecord()), 7);
  EXPECT_TRUE(log.state()->has_changes());
  EXPECT_EQ(topics(), "b");
}

TEST_F(ObservedLogTest, AppliesATransactionInSteps) {
  receive(batch({0, 1}, proto::BeginTransactionRecord(), topic("a"), topic("b"), topic("c"), topic("d")), 5);
  ASSERT_TRUE(log.append(batch({5, 1}, proto::EndTransactionRecord()), 6));
  for (int step = 0; step < 2; ++step) {
    EXPECT_FALSE(log.apply_some(2).value());
    EXPECT_EQ(log.state(), nullptr);
  }
  ASSERT_TRUE(log.apply_some(2).value());
  EXPECT_EQ(topics(), "abcd");
}

TEST_F(ObservedLogTest, SkipsARecordThatContradictsTheState) {
  receive(batch({0, 1}, proto::RemoveTopicRecord{.topic_id = id_of('x')}, topic("a")), 2);
  EXPECT_EQ(skipped, 1);
  EXPECT_EQ(topics(), "a");
}

TEST_F(ObservedLogTest, ASnapshotReplacesTheStateWithItsLastByte) {
  receive(batch({0, 1}, topic("a"), topic("b")), 2);
  auto before = log.state()->snapshot();
  Buffer file = batch({0, 4}, topic("b"));
  std::ranges::copy(batch({1, 4}, topic("c")), std::back_inserter(file));
  log.begin_snapshot({50, 4});
  for (uint8_t byte : file) {
    EXPECT_EQ(topics(), "ab");
    ASSERT_TRUE(log.append_snapshot({&byte, 1}, std::ssize(file)));
    ASSERT_TRUE(log.apply_some(SIZE_MAX).value());
  }
  EXPECT_EQ(topics(), "bc");
  EXPECT_EQ(log.fetch_position(), (SnapshotName{50, 4}));
  EXPECT_EQ(log.state()->snapshot()->changes_since(before.get()).removed, std::vector{before->find("a")});
}

TEST_F(ObservedLogTest, ATruncatedSnapshotLeavesTheStateAlone) {
  receive(batch({0, 1}, topic("a")), 1);
  Buffer file = batch({0, 4}, topic("b"));
  file.pop_back();
  log.begin_snapshot({50, 4});
  EXPECT_FALSE(log.append_snapshot(file, std::ssize(file)));
  log.roll_back();
  receive(batch({1, 1}, topic("c")), 2);
  EXPECT_EQ(topics(), "ac");
}

TEST_F(ObservedLogTest, AWalkIsBoundedAndIncludesTheCatalogsThatArriveMeanwhile) {
  constexpr size_t kPartitions = WorkBudget::kMaxUnits + 500;
  StoppedClockIo io;
  WorkBudget budget(io, /*ends_at_random=*/false);
  std::map<std::string, size_t> visits;
  ChangeWalk walk(budget, ChangeWalk::Scope::kPartitions,
                  [&](const TopicInfo& each, const PartitionInfo&) { ++visits[each.name]; });
  add_topic(1, kPartitions);
  add_topic(2, 1);
  walk.follow(log.state()->snapshot());
  EXPECT_LE(visits["1"], WorkBudget::kMaxUnits + WorkBudget::kExpensive);
  add_topic(3, 1);
  walk.follow(log.state()->snapshot());
  add(proto::RemoveTopicRecord{.topic_id = log.state()->find("2")->id});
  const auto newest = log.state()->snapshot();
  walk.follow(newest);
  EXPECT_FALSE(walk.has_reached(newest));
  budget.renew();
  budget.run_deferred();
  EXPECT_TRUE(walk.has_reached(newest));
  EXPECT_EQ(visits, (std::map<std::string, size_t>{{"1", kPartitions}, {"2", 2}, {"3", 1}}));
}

TEST_F(ObservedLogTest, ANewDefaultIsPreparedInStepsBetweenOtherRecords) {
  constexpr uint32_t kTopics = 2000;
  for (uint32_t number = 0; number < kTopics; ++number) add_topic(number, 1);
  const auto before = log.state()->snapshot();
  add(proto::ConfigRecord{.resource_type = 4, .resource_name = "", .name = "log.retention.ms", .value = "1234"});
  StoppedClockIo io;
  WorkBudget budget(io, /*ends_at_random=*/false);
  {
    WorkStep step(budget);
    ASSERT_FALSE(log.state()->prepare_snapshot(step));
  }
  // The first step has already taken the first topic.
  add(proto::RemoveTopicRecord{.topic_id = before->find("0")->id});
  const auto after = log.state()->snapshot();
  const TopicChanges changes = after->changes_since(before.get());
  EXPECT_EQ(changes.removed, std::vector{before->find("0")});
  EXPECT_EQ(changes.changed.size(), kTopics - 1);
  EXPECT_EQ(after->partition_count(), kTopics - 1);
  for (const auto& [name, each] : after->topics()) ASSERT_EQ(each->log_config.retention_ms, 1234) << name;
  EXPECT_NE(before->find("1")->log_config.retention_ms, 1234);
}

TEST_F(ObservedLogTest, TheCatalogNamesOwnDirectoriesAndChangedPartitions) {
  std::array replicas{proto::BrokerId(2), proto::BrokerId(1)};
  std::array directories{id_of('x'), id_of('y')};
  proto::PartitionRecord first{.partition_id = 0, .topic_id = id_of('a'), .replicas = replicas};
  first.directories = directories;
  proto::PartitionRecord second = first;
  second.partition_id = 1;
  receive(batch({0, 1}, topic("a"), first, second), 3);
  auto before = log.state()->snapshot();
  EXPECT_EQ(before->find_partition("a", 0)->directory, id_of('y'));
  receive(batch({3, 1}, proto::PartitionChangeRecord{.partition_id = 1, .topic_id = id_of('a')}), 4);
  auto after = log.state()->snapshot();
  std::vector<int32_t> changed;
  StoppedClockIo io;
  WorkBudget budget(io, /*ends_at_random=*/false);
  ChangeWalk walk(budget, ChangeWalk::Scope::kPartitions,
                  [&](const auto&, const auto& info) { changed.push_back(info.index); });
  walk.skip_to(before);
  walk.follow(after);
  EXPECT_EQ(changed, std::vector{1});
  EXPECT_EQ(before->brokers(), after->brokers());
}

TEST_F(ObservedLogTest, AnOldMetadataVersionPreventsJoining) {
  receive(batch({0, 1}, proto::FeatureLevelRecord{.name = "metadata.version", .feature_level = 20}), 1);
  EXPECT_TRUE(
      find_feature_obstacle(*log.state(), "c:1").value_or("").ends_with("upgrade --feature metadata.version=21"));
  receive(batch({1, 1}, proto::FeatureLevelRecord{.name = "metadata.version", .feature_level = 21}), 2);
  EXPECT_EQ(find_feature_obstacle(*log.state(), "c:1"), std::nullopt);
}

}  // namespace
}  // namespace pelton::broker::observed_log_test
