#include "tools/cli/rules/move_pace.h"

#include <gtest/gtest.h>

#include <vector>

namespace pelton::cli::move_pace_test {
namespace {

// Each source sends one partition, which receives 600 bytes per second, to broker 9.
std::optional<MovePace::Stall> stall_of(int32_t sources, size_t followers, uint64_t copy_rate, uint64_t deleted = 0) {
  MovePace pace;
  for (uint64_t second = 0; second <= 12; ++second) {
    EXPECT_FALSE(pace.stall());
    const uint64_t size = 100'000 + (600 * second) - (second > 5 ? deleted : 0);
    std::vector<CopySample> samples;
    samples.reserve(static_cast<size_t>(sources));
    for (int32_t id = 0; id < sources; ++id) samples.push_back({{"t", id}, id, 9, size, copy_rate * second, followers});
    pace.add(samples, static_cast<int64_t>(50 + second) * 1000);
  }
  return pace.stall();
}

TEST(MovePaceTest, ACopyThatGainsNeedsNoAdvice) { EXPECT_FALSE(stall_of(1, 3, 1000)); }

TEST(MovePaceTest, TheBusiestBrokerDecidesTheRate) {
  EXPECT_EQ(stall_of(1, 3, 600).value().needed_rate, 2700U);
  EXPECT_EQ(stall_of(4, 3, 100).value().needed_rate, 3600U);
}

TEST(MovePaceTest, RetentionDoesNotHideTheTraffic) { EXPECT_EQ(stall_of(1, 1, 0, 90'000).value().traffic, 550U); }

}  // namespace
}  // namespace pelton::cli::move_pace_test
