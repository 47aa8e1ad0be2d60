// The clock behind the replication throttles.

#include "broker/replica/isr/replication_throttle.h"

#include <gtest/gtest.h>

namespace pelton::broker::replication_throttle_test {
namespace {

constexpr uint64_t kSecond = 1'000'000'000;

TEST(ThrottleClockTest, ACallerThatPollsGetsTheRateAndOneSecondOfCredit) {
  ThrottleClock clock;
  uint64_t sent = 0;
  for (uint64_t now = 100 * kSecond; now <= 160 * kSecond; now += kSecond / 2) {
    for (; clock.delay_ns(now) == 0; sent += 100) clock.record(100, 1000, now);
  }
  EXPECT_EQ(sent, 61'100U);
}

TEST(ThrottleClockTest, AnExistingReplicaTakesTheRateFromAnAddedOne) {
  ThrottleClock clock;
  uint64_t added = 0;
  uint64_t existing = 0;
  for (uint64_t now = 100 * kSecond; now <= 160 * kSecond; now += kSecond / 2) {
    for (; clock.delay_ns(now, ThrottlePriority::kAdding) == 0; added += 100) clock.record(100, 1000, now);
    for (; clock.delay_ns(now, ThrottlePriority::kExisting) == 0; existing += 100) clock.record(100, 1000, now);
    EXPECT_EQ(clock.delay_ns(now, ThrottlePriority::kExempt), 0U);
  }
  EXPECT_EQ(added, 1'100U);
  EXPECT_EQ(existing, 62'000U);
}

TEST(ThrottleClockTest, TheDebtIsBounded) {
  ThrottleClock clock;
  clock.record(UINT64_MAX, 0, kSecond);
  clock.record(UINT64_MAX, 1, kSecond);
  EXPECT_EQ(clock.delay_ns(kSecond), ThrottleClock::kMaxDebtNs);
}

}  // namespace
}  // namespace pelton::broker::replication_throttle_test
