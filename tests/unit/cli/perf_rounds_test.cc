#include "tools/cli/rules/perf_rounds.h"

#include <gtest/gtest.h>

#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

namespace pelton::cli::perf::perf_rounds_test {
namespace {

struct Divisions {
  int all = 0;
  int different = 0;
};

// If two sides perform alike, all divisions of the ranked values between them are equally likely.
Divisions count_divisions(int64_t rounds) {
  Divisions count;
  for (uint32_t mask = 0; mask < (1U << (2 * rounds)); ++mask) {
    if (std::popcount(mask) != rounds) continue;
    std::array<std::vector<double>, 2> values;
    for (int rank = 0; rank < 2 * rounds; ++rank) values.at((mask >> rank) & 1U).push_back(rank);
    ++count.all;
    if (!ranges_overlap(values[0], values[1])) ++count.different;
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
    if (!ranges_overlap(values[0], side)) return true;
  }
  return false;
}

TEST(PerfRounds, TheChanceIsTheShareOfDivisionsThatDiffer) {
  for (int64_t rounds = 1; rounds <= 7; ++rounds) {
    const Divisions count = count_divisions(rounds);
    EXPECT_NEAR(false_difference_chance(2, rounds), static_cast<double>(count.different) / count.all, 1e-12) << rounds;
  }
  EXPECT_NEAR(false_difference_chance(2, 3), 0.1, 1e-12);
}

TEST(PerfRounds, ByDefaultFewerThanOneRowIn100Differs) {
  EXPECT_EQ(default_rounds(1), 3);
  EXPECT_EQ(default_rounds(2), 6);
  EXPECT_EQ(count_divisions(6).all, 924);
  for (int sides = 2; sides <= 8; ++sides) {
    const Divisions count = count_divisions(default_rounds(static_cast<size_t>(sides)));
    EXPECT_LT(100 * (sides - 1) * count.different, count.all) << sides;
  }
}

TEST(PerfRounds, DriftAndOrderAreNoDifference) {
  for (size_t sides = 2; sides <= 4; ++sides) {
    EXPECT_FALSE(shows_difference(sides, [](size_t time, size_t) { return static_cast<double>(time); }));
    EXPECT_FALSE(shows_difference(sides, [&](size_t time, size_t) { return time % sides == 0 ? 2.0 : 1.0; }));
    EXPECT_FALSE(shows_difference(sides, [&](size_t time, size_t) { return time % sides == sides - 1 ? 2.0 : 1.0; }));
    // One disturbance of any length begins at any time.
    for (size_t start = 0; start < 6 * sides; ++start) {
      for (size_t end = start; end < 6 * sides; ++end) {
        EXPECT_FALSE(
            shows_difference(sides, [&](size_t time, size_t) { return start <= time && time <= end ? 2.0 : 1.0; }));
      }
    }
  }
}

TEST(PerfRounds, ADifferenceThatExceedsTheDriftIsShown) {
  EXPECT_TRUE(shows_difference(2, [](size_t time, size_t side) { return static_cast<double>(time + 20 * side); }));
}

}  // namespace
}  // namespace pelton::cli::perf::perf_rounds_test
