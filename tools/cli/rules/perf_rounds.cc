#include "tools/cli/rules/perf_rounds.h"

#include <algorithm>
#include <cmath>
#include <vector>

namespace pelton::cli::perf {

PairedRatios paired_ratios(std::span<const double> first, std::span<const double> other) {
  std::vector<double> ratios(first.size());
  std::ranges::transform(other, first, ratios.begin(), [](double a, double b) { return a == b ? 1 : a / b; });
  const auto [min, max] = std::ranges::minmax(ratios);
  return {min, max, ratios.size() > 1 && (min > 1 || max < 1)};
}

double false_difference_chance(size_t sides, int64_t rounds) {
  if (rounds < 2) return 0;
  // Either side has the higher value in each round. In 2 of these 2^n outcomes, it is always the same side.
  return std::min(std::ldexp(2.0 * static_cast<double>(sides - 1), -static_cast<int>(rounds)), 1.0);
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
