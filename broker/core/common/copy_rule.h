// The one rule for whether a replica counts as a copy of its partition (docs/design/replicas.md#what-counts-as-a-copy).
//
// Brokers and pelton-cli apply it before they stop, empty or remove a replica, and when they report a status. The ISR,
// the high watermark and the admission of writes do not use it. The header depends on no other part of the broker.
#pragma once

#include <cstdint>

namespace pelton::broker {

// What a replica has reported, in the tagged fields of its OffsetForLeaderEpoch response.
struct CopyFacts {
  // These are values of the field CopyState. Apache Kafka and a single node do not send it.
  static constexpr int8_t kNotReported = 0;
  static constexpr int8_t kElectable = 1;
  static constexpr int8_t kWithdrawn = 2;

  int8_t copy_state = kNotReported;
  bool intact = false;      // The log is open, and has no missing or damaged records whose loss is not accepted.
  bool has_damage = false;  // It decides for a single node, which has no state.
};

// Returns whether the replica has every record up to its log end, as far as anybody knows. A replica that cannot report
// counts. The caller still checks that the replica has responded, and that it is in sync if that matters.
[[nodiscard]] constexpr bool counts_as_copy(const CopyFacts& facts) {
  if (facts.copy_state == CopyFacts::kNotReported) return !facts.has_damage;
  return facts.intact && (facts.copy_state == CopyFacts::kElectable || facts.copy_state == CopyFacts::kWithdrawn);
}

}  // namespace pelton::broker
