#include "broker/replica/remote/remote_budgets.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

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

TEST(RemoteBudgets, ThreadsKeepTheLimitAndAllFinish) {
  constexpr size_t kShards = 6;
  RemoteBudgets budgets(kShards, 0);
  std::vector<std::jthread> threads;
  threads.reserve(kShards);
  for (size_t shard = 0; shard < kShards; ++shard) {
    threads.emplace_back([&budgets, shard] {
      JobSlots slots(budgets.copies, shard, kShards);
      Contribution running(budgets.reading_shards);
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
