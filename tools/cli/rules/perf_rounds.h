// Decides how many rounds a comparison has, in which order its sides run, and when two sides differ.
// docs/design/client.md derives the chance of a false difference.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

namespace pelton::cli::perf {

// By default, a row of sides that perform alike shows a difference with less than this probability.
constexpr double kMaxFalseDifferenceChance = 0.01;

// Two sides differ only if the ranges of their rounds do not overlap. Neither span may be empty.
bool ranges_overlap(std::span<const double> first, std::span<const double> second);

// Returns the probability that a side differs from the first one although all perform alike. It is exact for two
// sides, and an upper bound for more.
double false_difference_chance(size_t sides, int64_t rounds);

int64_t default_rounds(size_t sides);

// Returns the side that runs at this position of a round. All three count from 0.
size_t side_at(size_t sides, int64_t round, size_t position);

}  // namespace pelton::cli::perf
