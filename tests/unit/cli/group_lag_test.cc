#include "tools/cli/rules/group_lag.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <utility>

namespace pelton::cli::group_lag_test {
namespace {

const client::TopicPartition kOrders{"orders", 0};
const client::TopicPartition kRefunds{"refunds", 0};

TEST(GroupLag, ACommitBeyondTheEndIsVisibleAndHidesNoOtherLag) {
  GroupProgress group;
  group.partitions[kOrders].committed = 4;
  group.partitions[kRefunds].committed = 15;
  group.set_end_offsets({{kOrders, 10}, {kRefunds, 10}});
  EXPECT_EQ(group.partitions[kRefunds].lag, -5);
  EXPECT_EQ(group.total().lag, 6);
}

TEST(GroupLag, DeletedRecordsDoNotCount) {
  for (const auto& [start, lag] : {std::pair{0, 6}, {4, 6}, {7, 3}, {10, 0}, {12, 0}}) {
    GroupProgress group;
    group.partitions[kOrders].committed = 4;
    group.partitions[kRefunds].committed = 15;
    group.set_end_offsets({{kOrders, 10}, {kRefunds, 10}});
    group.exclude_deleted({{kOrders, start}, {kRefunds, start}});
    EXPECT_EQ(group.partitions[kOrders].lag, lag) << start;
    EXPECT_EQ(group.partitions[kRefunds].lag, -5) << start;
    EXPECT_EQ(group.total().lost, std::max(start - 4, 0)) << start;
  }
}

TEST(GroupLag, ATotalThatLacksAPartitionIsUnknown) {
  GroupProgress group;
  group.partitions[kOrders].committed = 4;
  group.partitions[kRefunds].committed = 1;
  group.set_end_offsets({{kOrders, 10}});
  EXPECT_EQ(group.total().lag, std::nullopt);
  EXPECT_EQ(group.total("orders").lag, 6);
}

TEST(GroupLag, AnAssignedPartitionWithoutACommitDoesNotCount) {
  GroupProgress group;
  group.partitions[kOrders].committed = 4;
  group.partitions[kRefunds].members.push_back(0);
  group.set_end_offsets({{kOrders, 10}});
  EXPECT_EQ(group.total().lag, 6);
  EXPECT_EQ(group.total("refunds").lag, std::nullopt);
}

TEST(GroupLag, AShareGroupKeepsTheLagThatTheBrokerReports) {
  GroupProgress group;
  group.description.type = "share";
  group.partitions[kOrders].committed = 4;
  group.partitions[kOrders].lag = 2;
  group.partitions.try_emplace(kRefunds);
  group.set_end_offsets({{kOrders, 10}});
  EXPECT_EQ(group.total().lag, std::nullopt);
  group.set_end_offsets({{kRefunds, 10}});
  EXPECT_EQ(group.total().lag, 2);
  group.exclude_deleted({{kOrders, 4}, {kRefunds, 0}});
  EXPECT_EQ(group.total().lost, std::nullopt);
}

constexpr int64_t kNow = 1'000'000;

// The group has read 60 of 100 records.
PartitionLag timed(std::optional<int64_t> timestamp, const Retention* retention) {
  GroupProgress group;
  group.partitions[kOrders].committed = 60;
  group.set_end_offsets({{kOrders, 100}});
  group.exclude_deleted({{kOrders, 0}});
  group.partitions[kOrders].set_times(timestamp, kNow, retention);
  return group.partitions[kOrders];
}

std::optional<int64_t> expiry(int64_t age_ms, Retention retention) {
  return timed(kNow - age_ms, &retention).expires_in_ms;
}

TEST(GroupLag, TheEarlierOfBothLimitsTakesARecord) {
  EXPECT_EQ(expiry(40'000, {}), kNeverExpires);
  EXPECT_EQ(expiry(40'000, {.ms = 100'000}), 60'000);
  EXPECT_EQ(expiry(40'000, {.ms = 30'000}), 0);
  // The limit has room for 120 records. 40 are unread, and 80 more take 80 s.
  Retention sized{.bytes = 120'000, .stored_bytes = 100'000, .recent_offsets = 600};
  EXPECT_EQ(expiry(40'000, sized), 80'000);
  sized.ms = 100'000;
  EXPECT_EQ(expiry(40'000, sized), 60'000);
  EXPECT_EQ(expiry(40'000, {.bytes = 1000, .stored_bytes = 100'000}), kNeverExpires) << "a quiet log stays";
  EXPECT_EQ(expiry(40'000, {.ms = 100'000, .bytes = 120'000}), std::nullopt);
  EXPECT_EQ(expiry(0, {.ms = INT64_MAX}), kNeverExpires);
}

TEST(GroupLag, MarkersAndOddTimestampsGiveNoFalseAge) {
  const Retention retention{.ms = 1000};
  EXPECT_EQ(timed(std::nullopt, &retention).age_ms, 0);
  EXPECT_EQ(timed(std::nullopt, &retention).expires_in_ms, kNeverExpires);
  EXPECT_EQ(timed(-1, &retention).age_ms, std::nullopt);
  EXPECT_EQ(timed(kNow + 5000, &retention).age_ms, 0);
  EXPECT_EQ(timed(kNow + 5000, &retention).expires_in_ms, 6000);
  EXPECT_EQ(timed(INT64_MAX, &retention).age_ms, 0);
  EXPECT_EQ(timed(kNow - 7, nullptr).age_ms, 7);
  EXPECT_EQ(timed(kNow - 7, nullptr).expires_in_ms, std::nullopt);
}

TEST(GroupLag, ATotalHasTheOldestRecordAndNeedsEveryPartition) {
  const Retention retention{.ms = 1000};
  GroupProgress group;
  group.partitions[kOrders] = timed(kNow - 300, &retention);
  group.partitions[kRefunds] = timed(kNow - 100, &retention);
  EXPECT_EQ(group.total().age_ms, 300);
  EXPECT_EQ(group.total().expires_in_ms, 700);
  group.partitions[kRefunds] = timed(-1, &retention);
  EXPECT_EQ(group.total().age_ms, std::nullopt);
  EXPECT_EQ(group.total().lag, 80);
}

}  // namespace
}  // namespace pelton::cli::group_lag_test
