#include "broker/coordinator/runtime/memory_gauge.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <random>
#include <string>
#include <string_view>
#include <utility>

#include "broker/coordinator/runtime/memory_report.h"
#include "broker/core/config/broker_config.h"
#include "broker/core/config/shared_budgets.h"

namespace pelton::broker::memory_gauge_test {
namespace {

// Adds or removes 1,000 ids. The pattern gets a subtask, a counter and a random number.
void change_ids(MemoryGauge& gauge, std::string_view pattern, size_t old_bytes, size_t new_bytes) {
  for (uint64_t number = 0; number < 1'000; ++number) {
    const uint64_t random = std::mt19937_64(number)();
    gauge.change(fmt::format(fmt::runtime(pattern), number % 2, number, random), old_bytes, new_bytes);
  }
}

TEST(MemoryGauge, FindsThePrefixOfCommonIds) {
  for (const auto& [pattern, prefix] : {std::pair("s3-sink-{0}-{1}", "s3-sink-"),
                                        {"spark-kafka-source-{2:x}-{1}-driver-0", "spark-kafka-source-"},
                                        {"anonymous.{2:x}", "anonymous."},
                                        {"consumer{2}", "consumer"},
                                        {"{2:016x}", ""}}) {
    MemoryGauge gauge(1 << 20);
    change_ids(gauge, "{2:x}-other", 0, 20);
    change_ids(gauge, pattern, 0, 100);
    EXPECT_EQ(gauge.largest_prefix().text, prefix);
  }
}

TEST(MemoryGauge, TheLargestPrefixFollowsBytesAndRemovals) {
  MemoryGauge gauge(1 << 20);
  change_ids(gauge, "large-{1}", 0, 500);
  change_ids(gauge, "small-{1}", 0, 100);
  change_ids(gauge, "small-{2}", 0, 100);
  EXPECT_EQ(gauge.largest_prefix().text, "large-");
  change_ids(gauge, "large-{1}", 500, 0);
  EXPECT_EQ(gauge.largest_prefix().text, "small-");
}

TEST(MemoryGauge, PrefixesThatShareABucketDoNotHideEachOther) {
  for (int number = 0; number < 2'000; ++number) {
    MemoryGauge gauge(1 << 20);
    gauge.change(fmt::format("app-{}", number), 0, 100);
    ASSERT_EQ(gauge.largest_prefix().bytes, 100U) << number;
  }
}

TEST(MemoryGauge, TheReportEscapesThePrefix) {
  MemoryGauge gauge(1 << 20);
  change_ids(gauge, "a\n{{}}-{1}", 0, 600);
  EXPECT_TRUE(describe_memory(gauge, kGroupMemory, 0).contains(R"("a\x0a{}-")"));
}

TEST(MemoryGauge, ALoweredLimitLeavesRoomToEstablishedKeysUntilTheExcessIsGone) {
  SharedBudget budget({.guaranteed = 4'000});
  MemoryGauge gauge(budget, nullptr);
  gauge.change("", 0, 3'000);
  gauge.resize(SharedBudget({.guaranteed = 1'000}));
  EXPECT_EQ(gauge.room(/*is_new=*/true), 0U);
  EXPECT_EQ(gauge.room(), 1'000U);
  gauge.change("", 0, 1'000);
  gauge.resize(SharedBudget({.guaranteed = 1'000}));
  EXPECT_EQ(gauge.room(), 0U) << "a change of another key grants nothing";
  gauge.change("", 3'400, 0);
  EXPECT_EQ(gauge.room(/*is_new=*/true), 150U);
  EXPECT_EQ(gauge.room(), 400U);
}

TEST(MemoryGauge, ARestrictionStopsOnlyNewKeys) {
  SharedBudget budget({.guaranteed = 4'000});
  MemoryGauge gauge(budget, nullptr);
  budget.set_restricted(true);
  EXPECT_EQ(BudgetAccount(budget).limit(), 1'000U);
  EXPECT_FALSE(gauge.admits(1, /*is_new=*/true));
  EXPECT_TRUE(gauge.admits(4'000));
  budget.set_restricted(false);
  EXPECT_TRUE(gauge.admits(3'000, /*is_new=*/true));
}

TEST(MemoryGauge, TheWarningComesEarlyAndEveryShardKeepsAReserve) {
  constexpr size_t kGroupBytes = 33'000;
  BrokerConfig config;
  config.memory_bytes = int64_t{4} << 30;
  for (const size_t shards : {1, 4, 5, 64}) {
    SharedBudgets budgets = shared_budgets(config, shards, {});
    std::deque<MemoryGauge> gauges;
    while (gauges.size() < shards) gauges.emplace_back(budgets.groups, nullptr);
    size_t groups = 0;
    size_t quiet = 0;
    for (; gauges[groups % shards].admits(kGroupBytes, /*is_new=*/true); ++groups) {
      gauges[groups % shards].change("", 0, kGroupBytes);
      if (gauges[0].fill() < MemoryGauge::kWarningFill) ++quiet;
    }
    EXPECT_NEAR(static_cast<double>(quiet) / static_cast<double>(groups), 0.75, 0.05) << shards << " shards";
    EXPECT_TRUE(gauges[groups % shards].is_full());
    for (const MemoryGauge& gauge : gauges) EXPECT_GE(gauge.room(), gauge.used() / 4);
  }
}

}  // namespace
}  // namespace pelton::broker::memory_gauge_test
