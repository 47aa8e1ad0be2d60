#include "broker/replica/remote/remote_budgets.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

#include "broker/replica/remote_cache/pin_limit.h"
#include "broker/replica/tiering/job_slots.h"

namespace pelton::broker::remote_budgets_test {
namespace {

TEST(RemoteBudgets, LaterShardsTakeOnlyWhatEarlierOnesDoNotWaitFor) {
  OrderedBudget budget(3);
  ASSERT_TRUE(budget.reserve_or_queue(0, 10, 10));
  EXPECT_FALSE(budget.reserve_or_queue(2, 4, 10));
  EXPECT_FALSE(budget.reserve_or_queue(1, 1, 10));
  budget.release(4);
  EXPECT_FALSE(budget.reserve_or_queue(1, 1, 10));
  budget.release(1);
  EXPECT_FALSE(budget.try_reserve(1, 10));
  EXPECT_TRUE(budget.reserve_or_queue(1, 1, 10));
  EXPECT_EQ(budget.awaited(), 4U);
  budget.cancel(2);
  EXPECT_TRUE(budget.try_reserve(4, 10));
}

TEST(RemoteBudgets, OneOfManyShardsGetsHalfOfTheSlots) {
  OrderedBudget budget(192);
  JobSlots slots(budget, 191, 192);
  while (slots.below_shard_limit(10) && slots.reserve(10)) slots.start_job();
  EXPECT_EQ(budget.used(), 5U);
}

TEST(RemoteBudgets, StuckJobsOfTwoShardsLeaveSlotsToAThird) {
  OrderedBudget budget(16);
  std::vector<uint64_t> used(3);
  for (size_t shard = 0; shard < used.size(); ++shard) {
    JobSlots slots(budget, shard, 16);
    while (slots.below_shard_limit(10) && slots.reserve(10)) {
      EXPECT_TRUE(slots.below_shard_limit(10)) << "the shard would cancel its own reservation";
      slots.start_job();
    }
    used[shard] = budget.used();
  }
  EXPECT_EQ(used, (std::vector<uint64_t>{5, 7, 9}));
}

TEST(RemoteBudgets, UnreadResponsesOfTwoShardsLeavePinsToAThird) {
  const auto pins_of_three = [](size_t shards) {
    std::vector<size_t> pins(3);
    uint64_t total = 0;
    for (size_t& own : pins) {
      while (
          within_pin_limit({.shard_chunks = own + 1, .shard_bytes = own + 1, .broker_bytes = total + 1}, 128, shards)) {
        ++own;
        ++total;
      }
    }
    return pins;
  };
  EXPECT_EQ(pins_of_three(3), (std::vector<size_t>{32, 21, 11}));
  EXPECT_EQ(pins_of_three(16), (std::vector<size_t>{32, 4, 4}));
  EXPECT_EQ(pins_of_three(192), (std::vector<size_t>{32, 1, 1}));
}

TEST(RemoteBudgets, ThreadsKeepTheLimitAndAllFinish) {
  constexpr size_t kShards = 6;
  RemoteBudgets budgets(kShards, 0);
  std::vector<std::jthread> threads;
  threads.reserve(kShards);
  for (size_t shard = 0; shard < kShards; ++shard) {
    threads.emplace_back([&budgets, shard] {
      JobSlots slots(budgets.copies, shard, kShards);
      Contribution running(budgets.claimed_bytes);
      for (int job = 0; job < 100; ++job) {
        while (!slots.reserve(2)) std::this_thread::yield();
        slots.start_job();
        running.set(1);
        std::this_thread::yield();
        EXPECT_LE(running.sum(), 2U);
        running.set(0);
        slots.end_job();
      }
    });
  }
  threads.clear();
  EXPECT_EQ(budgets.copies.used(), 0U);
  EXPECT_EQ(budgets.copies.awaited(), 0U);
}

}  // namespace
}  // namespace pelton::broker::remote_budgets_test
