// Invariants that only the simulations check, so that a mistake in a check cannot stop a released broker.
#pragma once

#include <string_view>

namespace pelton {

// A test may set this before any shard runs. It is null in a broker.
inline void (*invariant_observer)(std::string_view violated) = nullptr;

inline bool checks_invariants() { return invariant_observer != nullptr; }

inline void expect_invariant(bool holds, std::string_view rule) {
  if (!holds && checks_invariants()) invariant_observer(rule);
}

}  // namespace pelton
