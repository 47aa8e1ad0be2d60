// The arithmetic of exponential backoff at its limits.
#include "reactor/base/backoff.h"

#include <gtest/gtest.h>

#include <chrono>
#include <cstdint>

namespace pelton::backoff_test {
namespace {

using namespace std::chrono_literals;

TEST(Backoff, DoublesFromTheFirstDelayToTheMaximum) {
  auto delay = 0ms;
  int64_t retries = 0;
  for (auto expected : {50ms, 100ms, 200ms, 201ms, 201ms}) {
    delay = next_backoff(delay, 50ms, 201ms);
    EXPECT_EQ(delay.count(), expected.count());
    EXPECT_EQ(backoff_after(retries++, 50ms, 201ms).count(), expected.count());
  }
}

TEST(Backoff, TheMaximumOverridesTheFirstDelay) {
  EXPECT_EQ(next_backoff(0, 50, 10), 10);
  EXPECT_EQ(backoff_after(0, 50, 10), 10);
}

TEST(Backoff, ReachesAnyMaximumWithoutOverflow) {
  EXPECT_EQ(next_backoff(INT32_MAX - 1, 1, INT32_MAX), INT32_MAX);
  EXPECT_EQ(backoff_after(INT64_MAX, int64_t{1}, INT64_MAX), INT64_MAX);
  EXPECT_EQ(backoff_after(INT64_MAX, 0, 10), 0);
}

}  // namespace
}  // namespace pelton::backoff_test
