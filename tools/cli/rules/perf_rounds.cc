#include "tools/cli/rules/perf_rounds.h"

#include <algorithm>

namespace pelton::cli::perf {

bool ranges_overlap(std::span<const double> first, std::span<const double> second) {
  return std::ranges::min(first) <= std::ranges::max(second) && std::ranges::min(second) <= std::ranges::max(first);
}

double false_difference_chance(size_t sides, int64_t rounds) {
  // Of the C(2n, n) ways to divide 2n values between two sides, 2 separate the ranges.
  double chance = 2.0 * static_cast<double>(sides - 1);
  for (int64_t i = 1; i <= rounds; ++i) chance *= static_cast<double>(i) / static_cast<double>(rounds + i);
  return std::min(chance, 1.0);
}

int64_t default_rounds(size_t sides) {
  if (sides == 1) return 3;
  // With an even number, each side runs before each other side as often as after it.
  int64_t rounds = 2;
  while (false_difference_chance(sides, rounds) >= kMaxFalseDifferenceChance) rounds += 2;
  return rounds;
}

size_t side_at(size_t sides, int64_t round, size_t position) {
  return round % 2 == 0 ? position : sides - 1 - position;
}

}  // namespace pelton::cli::perf
