#include "broker/replica/maintenance/compaction_scheduler.h"

#include <gtest/gtest.h>

#include <atomic>
#include <thread>
#include <vector>

namespace pelton::broker::compaction_scheduler_test {
namespace {

using Permit = CompactionScheduler::Permit;

class CompactionSchedulerTest : public ::testing::Test {
 protected:
  bool granted(Permit permit) { return scheduler_.poll(permit, limits_, now_ns_); }
  Permit start(size_t disk = 0, uint64_t copy_bytes = 0) {
    const auto permit = scheduler_.request(disk, copy_bytes);
    EXPECT_TRUE(granted(permit));
    return permit;
  }

  std::array<storage::DiskHealth, 3> health_;
  const std::array<const storage::DiskHealth*, 3> disks_{health_.data(), &health_[1], &health_[2]};
  CompactionScheduler scheduler_{disks_, 1, false};
  CompactionLimits limits_{.threads = 2, .key_bytes = 1200};
  uint64_t now_ns_ = 0;
};

TEST_F(CompactionSchedulerTest, GrantsInOrderUpToTheThreadCount) {
  const auto first = start();
  const auto second = start();
  const auto third = scheduler_.request(0, 0);
  const auto fourth = scheduler_.request(1, 0);
  EXPECT_FALSE(granted(third));
  scheduler_.release(first);
  EXPECT_FALSE(granted(fourth));
  EXPECT_TRUE(granted(third));
  limits_.threads = 1;
  scheduler_.release(second);
  EXPECT_FALSE(granted(fourth));
  limits_.threads = 3;
  EXPECT_TRUE(granted(fourth));
}

TEST_F(CompactionSchedulerTest, ARoundHasItsShareOfTheKeyMemoryAndWhatIsFree) {
  const auto first = start();
  const auto second = start();
  EXPECT_TRUE(scheduler_.reserve_keys(first, 600));
  EXPECT_FALSE(scheduler_.reserve_keys(first, 601));
  scheduler_.release(second);
  EXPECT_TRUE(scheduler_.reserve_keys(first, 1200));
  EXPECT_FALSE(scheduler_.reserve_keys(first, 1201));
  const auto third = scheduler_.request(0, 0);
  EXPECT_FALSE(granted(third));
  scheduler_.release(first);
  EXPECT_TRUE(granted(third));
}

TEST_F(CompactionSchedulerTest, MoreThreadsGetTheKeyMemoryThatARunningRoundDoesNotUse) {
  limits_.threads = 1;
  const auto first = start();
  EXPECT_TRUE(scheduler_.reserve_keys(first, 500));
  limits_.threads = 3;
  scheduler_.trim_keys(first, limits_);
  start();
  EXPECT_FALSE(granted(scheduler_.request(0, 0)));
}

TEST_F(CompactionSchedulerTest, ParallelRoundsUseAtMostHalfOfTheFreeSpace) {
  limits_.threads = 4;
  const auto first = start(0, 100);
  const auto large = scheduler_.request(0, 100);
  const auto small = scheduler_.request(0, 1);
  EXPECT_FALSE(granted(large)) << "the space has not been measured";
  scheduler_.set_usable_space(first, 399);
  EXPECT_FALSE(granted(large));
  EXPECT_FALSE(granted(small)) << "small logs must not starve a large one";
  scheduler_.release(start(1, 100));
  scheduler_.set_usable_space(first, 400);
  EXPECT_TRUE(granted(large));
  EXPECT_FALSE(granted(small));
}

TEST_F(CompactionSchedulerTest, OneRoundRunsBesideAHungDiskThatHoldsEverything) {
  const auto watch = std::make_shared<storage::DiskWatch>();
  health_[0].add(watch);
  storage::DiskWatch::Operation step;
  watch->track(storage::DiskQueue::kCompaction, step, 0);
  start();
  start();
  const auto hung = scheduler_.request(0, 0);
  const auto healthy = scheduler_.request(1, 0);
  const auto later = scheduler_.request(2, 0);
  now_ns_ = storage::patience::kCleaner.oldest_ns();
  EXPECT_FALSE(granted(healthy));
  ++now_ns_;
  EXPECT_TRUE(granted(healthy));
  EXPECT_TRUE(scheduler_.reserve_keys(healthy, 600));
  EXPECT_FALSE(granted(later));
  scheduler_.release(healthy);
  EXPECT_TRUE(granted(later));
  EXPECT_FALSE(granted(hung));
}

TEST_F(CompactionSchedulerTest, AllRoundsShareOneRate) {
  CompactionThrottle& throttle = scheduler_.throttle();
  const double first = throttle.charge(500, 0, 1000);
  const double second = throttle.charge(500, 0, 1000);
  EXPECT_EQ(throttle.delay_ns(first, 250'000'000, 1000), 250'000'000U);
  EXPECT_EQ(throttle.delay_ns(second, 250'000'000, 1000), 750'000'000U);
  EXPECT_EQ(throttle.delay_ns(second, 250'000'000, 3000), 250'000'000U);
  const double later = throttle.charge(500, 60'000'000'000, 1000);
  EXPECT_EQ(throttle.delay_ns(later, 60'000'000'000, 1000), 500'000'000U) << "idle time gives no credit";
}

TEST_F(CompactionSchedulerTest, TheLimitsHoldWithRealThreads) {
  limits_.threads = 3;
  std::atomic<size_t> rounds = 0;
  std::atomic<size_t> key_bytes = 0;
  std::vector<std::jthread> threads(6);
  for (size_t i = 0; i < threads.size(); ++i) {
    threads[i] = std::jthread([&, i] {
      for (int round = 0; round < 50; ++round) {
        const auto permit = scheduler_.request(i % 2, 10);
        while (!granted(permit)) std::this_thread::yield();
        scheduler_.set_usable_space(permit, 1000);
        const size_t bytes = scheduler_.reserve_keys(permit, 700) ? 700 : 400;
        EXPECT_LE(++rounds, 3U);
        EXPECT_LE(key_bytes += bytes, 1200U);
        scheduler_.throttle().charge(1, 0, 1);
        std::this_thread::yield();
        key_bytes -= bytes;
        --rounds;
        scheduler_.release(permit);
      }
    });
  }
  threads.clear();
  EXPECT_EQ(scheduler_.throttle().charge(0, 0, 1), 300);
  EXPECT_TRUE(scheduler_.reserve_keys(start(), 1200));
}

TEST(CompactionLimitsTest, TheThreadCountFollowsShardsAndMemory) {
  BrokerConfig config;
  config.memory_bytes = int64_t{64} << 30;
  EXPECT_EQ(compaction_limits(config, 2).threads, 1U);
  EXPECT_EQ(compaction_limits(config, 8).threads, 2U);
  EXPECT_EQ(compaction_limits(config, 192).threads, 4U);
  config.log_cleaner_threads = 100;
  EXPECT_EQ(compaction_limits(config, 2).threads, 16U);
  EXPECT_EQ(compaction_limits(config, 64).threads, 64U);
  config.memory_bytes = int64_t{128} << 20;
  EXPECT_EQ(compaction_limits(config, 2).threads, 1U);
}

}  // namespace
}  // namespace pelton::broker::compaction_scheduler_test
