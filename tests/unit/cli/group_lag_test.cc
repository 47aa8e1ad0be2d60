#include "tools/cli/rules/group_lag.h"

#include <gtest/gtest.h>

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
  EXPECT_EQ(group.total_lag(), 6);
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
  }
}

TEST(GroupLag, ATotalThatLacksAPartitionIsUnknown) {
  GroupProgress group;
  group.partitions[kOrders].committed = 4;
  group.partitions[kRefunds].committed = 1;
  group.set_end_offsets({{kOrders, 10}});
  EXPECT_EQ(group.total_lag(), std::nullopt);
  EXPECT_EQ(group.total_lag("orders"), 6);
}

TEST(GroupLag, AnAssignedPartitionWithoutACommitDoesNotCount) {
  GroupProgress group;
  group.partitions[kOrders].committed = 4;
  group.partitions[kRefunds].members.push_back(0);
  group.set_end_offsets({{kOrders, 10}});
  EXPECT_EQ(group.total_lag(), 6);
  EXPECT_EQ(group.total_lag("refunds"), std::nullopt);
}

TEST(GroupLag, AShareGroupKeepsTheLagThatTheBrokerReports) {
  GroupProgress group;
  group.description.type = "share";
  group.partitions[kOrders].committed = 4;
  group.partitions[kOrders].lag = 2;
  group.partitions.try_emplace(kRefunds);
  group.set_end_offsets({{kOrders, 10}});
  EXPECT_EQ(group.total_lag(), std::nullopt);
  group.set_end_offsets({{kRefunds, 10}});
  EXPECT_EQ(group.total_lag(), 2);
}

}  // namespace
}  // namespace pelton::cli::group_lag_test
