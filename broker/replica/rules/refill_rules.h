// The rule for when a replica may be emptied, and the steps that lead there (docs/design/replicas.md#refills). Refills
// gathers the facts and acts.
#pragma once

#include <cstdint>
#include <optional>
#include <span>

#include "broker/replica/rules/replica_condition.h"
#include "broker/replica/rules/standing.h"

namespace pelton::broker {

enum class RefillReason : uint8_t { kNone, kCopiesDiffer, kMissedDeletions, kLostRecords };

struct RefillFacts {
  RefillNeed::State need = RefillNeed::State::kNone;
  FetchFence::State fence = FetchFence::State::kNeverFetched;
  bool verified = true;
  std::optional<Uuid> home;  // This is the id of the copy's log directory, unless that is offline.
  bool log_failed = false;
  bool lost_records = false;  // The failed log is missing, or does not load because of damage.
  // The other replicas meet the minimum ISR, one of them counts as a copy, and this replica's time to leave has come.
  // Finding that out sends requests, so the caller does it only for RefillReason::kCopiesDiffer.
  bool dispensable = false;
  // RefillBudget has admitted the refill. The caller requests that only if wants_room() is true.
  bool has_room = false;
};

struct RefillStep {
  enum class Action : uint8_t {
    kNone,
    kResumeFetching,
    kStopFetching,  // The caller then requests the next step at once.
    kFence,         // The assignment is the first incomplete id after the last fetch.
    kDiscard,
  };

  Action action = Action::kNone;
  bool pending = false;        // The rule has to be applied again, even if nothing changes.
  bool decides = false;        // No other rule may assign the replica now.
  std::optional<Uuid> assign;  // This id has to be sent for the replica.

  friend bool operator==(const RefillStep&, const RefillStep&) = default;
};

RefillReason refill_reason(const ReplicaStanding& standing, const RefillFacts& facts);
// Returns how long a working replica stays in the ISR once the others can do without it.
// Such replicas leave 2 s apart, in the order of their broker ids, so that two of them do not count on each other.
uint64_t refill_delay_ns(std::span<const int32_t> isr, int32_t leader, int32_t self);
bool wants_room(const ReplicaStanding& standing, const RefillFacts& facts);
// Returns the next step toward emptying the replica, or cancels the earlier ones if the rule no longer holds.
RefillStep next_refill_step(const ReplicaStanding& standing, const RefillFacts& facts);

}  // namespace pelton::broker
