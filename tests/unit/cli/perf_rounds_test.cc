#include "tools/cli/rules/perf_rounds.h"

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

namespace pelton::cli::perf::perf_rounds_test {
namespace {

struct Outcomes {
  int all = 0;
  int different = 0;
};

// If two sides perform alike, each is equally likely to have the higher value in a round.
Outcomes count_outcomes(int64_t rounds) {
  Outcomes count;
  for (uint32_t mask = 0; mask < (1U << rounds); ++mask) {
    std::array<std::vector<double>, 2> values;
    for (int round = 0; round < rounds; ++round) {
      values[0].push_back(2);
      values[1].push_back(((mask >> round) & 1U) != 0 ? 3 : 1);
    }
    ++count.all;
    if (paired_ratios(values[0], values[1]).differ) ++count.different;
  }
  return count;
}

// Runs a default comparison. `measure` receives the number of earlier measurements, and the side.
bool shows_difference(size_t sides, const std::function<double(size_t, size_t)>& measure) {
  std::vector<std::vector<double>> values(sides);
  size_t time = 0;
  for (int64_t round = 0; round < default_rounds(sides); ++round) {
    for (size_t position = 0; position < sides; ++position) {
      const size_t side = side_at(sides, round, position);
      values[side].push_back(measure(time++, side));
    }
  }
  for (const std::vector<double>& side : values) {
    if (paired_ratios(values[0], side).differ) return true;
  }
  return false;
}

TEST(PerfRounds, TheChanceIsTheShareOfOutcomesThatDiffer) {
  for (int64_t rounds = 1; rounds <= 7; ++rounds) {
    const Outcomes count = count_outcomes(rounds);
    EXPECT_NEAR(false_difference_chance(2, rounds), static_cast<double>(count.different) / count.all, 1e-12) << rounds;
  }
  EXPECT_NEAR(false_difference_chance(2, 3), 0.25, 1e-12);
}

TEST(PerfRounds, ByDefaultFewerThanOneRowIn100Differs) {
  EXPECT_EQ(default_rounds(1), 3);
  EXPECT_EQ(default_rounds(2), 8);
  for (int sides = 2; sides <= 8; ++sides) {
    const Outcomes count = count_outcomes(default_rounds(static_cast<size_t>(sides)));
    EXPECT_LT(100 * (sides - 1) * count.different, count.all) << sides;
  }
}

TEST(PerfRounds, DriftAndOrderAreNoDifference) {
  for (size_t sides = 2; sides <= 4; ++sides) {
    EXPECT_FALSE(shows_difference(sides, [](size_t time, size_t) { return static_cast<double>(time); }));
    EXPECT_FALSE(shows_difference(sides, [&](size_t time, size_t) { return time % sides == 0 ? 2.0 : 1.0; }));
    EXPECT_FALSE(shows_difference(sides, [&](size_t time, size_t) { return time % sides == sides - 1 ? 2.0 : 1.0; }));
    // One disturbance of any length begins at any time.
    for (size_t start = 0; start < 10 * sides; ++start) {
      for (size_t end = start; end < 10 * sides; ++end) {
        EXPECT_FALSE(
            shows_difference(sides, [&](size_t time, size_t) { return start <= time && time <= end ? 2.0 : 1.0; }));
      }
    }
  }
}

TEST(PerfRounds, RatiosWithinTheRoundsDecideAlthoughTheRangesOverlap) {
  const std::array<double, 3> first = {100, 200, 400};
  const PairedRatios slower = paired_ratios(first, std::array<double, 3>{87, 138, 300});
  EXPECT_TRUE(slower.differ);
  EXPECT_DOUBLE_EQ(slower.min, 0.69);
  EXPECT_DOUBLE_EQ(slower.max, 0.87);
  EXPECT_FALSE(paired_ratios(first, std::array<double, 3>{87, 200, 300}).differ);
}

TEST(PerfRounds, ASingleRoundShowsNoDifference) {
  EXPECT_FALSE(paired_ratios(std::array{1.0}, std::array{100.0}).differ);
}

TEST(PerfRounds, ADifferenceThatExceedsTheDriftIsShown) {
  EXPECT_TRUE(shows_difference(2, [](size_t time, size_t side) { return static_cast<double>(time + 20 * side); }));
}

}  // namespace
}  // namespace pelton::cli::perf::perf_rounds_test
