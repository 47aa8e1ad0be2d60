// Decides how many rounds a comparison has, in which order its sides run, and when two sides differ.
// bench/design.md derives the chance of a false difference.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace pelton::cli::perf {

// By default, a row of sides that perform alike shows a difference with less than this probability.
constexpr double kMaxFalseDifferenceChance = 0.01;

// The range of the ratios within the rounds, each of which divides a side's value by that of the first side.
struct PairedRatios {
  double min = 1;
  double max = 1;
  bool differ = false;  // There are at least two rounds, and the same side has the higher value in all of them.
};

// Both spans have one value for each round, and at least one.
PairedRatios paired_ratios(std::span<const double> first, std::span<const double> other);

// Returns the probability that a side differs from the first one although all perform alike. It is exact for two
// sides, and an upper bound for more. A single round shows no difference.
double false_difference_chance(size_t sides, int64_t rounds);

int64_t default_rounds(size_t sides);

// Returns the side that runs at this position of a round. All three count from 0.
size_t side_at(size_t sides, int64_t round, size_t position);

}  // namespace pelton::cli::perf
