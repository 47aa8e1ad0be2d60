#include "broker/control/cluster/observed_log.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "broker/control/cluster/join_checks.h"
#include "broker/core/metadata/changed_partitions.h"
#include "proto/messages/metadata_records.h"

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

class ObservedLogTest : public ::testing::Test {
 protected:
  void receive(const Buffer& bytes, int64_t high_watermark) {
    ASSERT_TRUE(log.append(bytes, high_watermark));
    ASSERT_TRUE(log.apply_some(SIZE_MAX).value());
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
  for_each_changed_partition(before.get(), *after,
                             [&](const auto&, const auto& info) { changed.push_back(info.index); });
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
