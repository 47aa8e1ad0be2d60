// The rules for whether the controller may elect a replica (docs/design/replicas.md#assignments). ElectionGuard gathers
// the facts and acts.
//
// The controller elects only replicas whose directory is online, and removes the others from the ISR. A replica is
// therefore kept from leading by assigning it to an id that no broker registers.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/replica/rules/replica_condition.h"
#include "broker/replica/rules/standing.h"

namespace pelton::broker {

struct ElectionVerdict {
  bool electable = false;      // The replica belongs in its own directory.
  std::optional<Uuid> assign;  // Otherwise, this id has to be sent for it, if any.
  bool check_again = false;    // The verdict can change with time alone.

  friend bool operator==(const ElectionVerdict&, const ElectionVerdict&) = default;
};

struct TrustFacts {
  Trust::State state = Trust::State::kUnverified;
  bool behind = true;          // The copy is not known to have reached a leader's high watermark.
  bool moved_by_hand = false;  // The log ends where a clean shutdown has left it in the named directory.
  // An earlier copy has fetched in this process at up to this offset, and its last fetch may still arrive.
  std::optional<int64_t> replaced_end;
};
enum class TrustStep : uint8_t { kWait, kCatchUp, kVerify, kComplete };

// Returns what the metadata proves about a partial copy.
TrustStep next_trust_step(const ReplicaStanding& standing, const TrustFacts& facts);
// Returns the offset from which on the copy has every record that an earlier copy can have claimed.
int64_t sufficient_end(const ReplicaStanding& standing, const TrustFacts& facts);
// Returns whether the copy has had no leader for so long that an operator has to be told.
bool needs_operator(const PartialCopy& copy, uint64_t now_ns);
ElectionVerdict judge_unverified_copy(const ReplicaStanding& standing, const PartialCopy& copy, uint64_t now_ns);

// In the following facts, `spare` says whether other replicas that count as copies meet the minimum ISR. It is empty
// until they have reported. Finding that out sends requests, so the caller does it only if needs_spare() is true.

struct HandoverFacts {
  bool forced = false;                // The leader withdraws even if that takes the ISR below its minimum.
  bool isr_has_acknowledged = false;  // The ISR has the records that were written with acks=1 or acks=0.
  bool uncommitted_damage = false;
  size_t members = 0;  // This is the size of the committed ISR or of a pending proposal, whichever is less.
  size_t min_isr = 0;
  std::optional<bool> spare;
};
// With kYield, the leader is alone in the ISR, and withdraws in favor of the eligible leader replicas.
enum class HandoverStep : uint8_t { kWait, kWithdraw, kYield, kGiveUp };

bool needs_spare(const HandoverFacts& facts);
HandoverStep next_handover_step(const HandoverFacts& facts);

// A verified copy with an open log.
struct WorkingCopy {
  Uuid directory;  // This is the id of its log directory, or of the target of a move that is about to switch.
  bool impaired = false;
  std::optional<HandoverStep> handover;  // It is set for a leader that hands over.
  bool successor_responds = false;
};

// The metadata lists a dead broker as running until a controller has fenced it. A copy that can still serve therefore
// leaves the ISR only if its successor has just responded. The caller checks that only if needs_response() is true.
bool needs_response(const ReplicaStanding& standing, const WorkingCopy& copy);
ElectionVerdict judge_working_copy(const ReplicaStanding& standing, const WorkingCopy& copy);

// A copy whose log has failed or has not been opened.
struct OfflineCopy {
  bool verified = true;
  std::optional<Uuid> home;  // This is the id of its log directory, if it has one.
  bool home_offline = false;
  std::optional<uint64_t> reloading_for_ns;  // It is set during a planned reload.
  uint64_t max_lag_ns = 0;
  std::optional<bool> spare;
};

bool needs_spare(const ReplicaStanding& standing, const OfflineCopy& copy);
ElectionVerdict judge_offline_copy(const ReplicaStanding& standing, const OfflineCopy& copy);

struct UncreatedCopy {
  uint64_t waited_ns = 0;
  bool successor_responds = false;
};

bool needs_response(const ReplicaStanding& standing, const UncreatedCopy& copy);
ElectionVerdict judge_uncreated_copy(const ReplicaStanding& standing, const UncreatedCopy& copy);

}  // namespace pelton::broker
