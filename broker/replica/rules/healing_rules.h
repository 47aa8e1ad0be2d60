// The rules for a replica with missing or damaged ranges: which readers wait, and what follows if a repair is slow or
// impossible (docs/design/healing.md). Replica and LogHealer gather the facts and act.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/replica/rules/handover.h"
#include "broker/replica/rules/replica_condition.h"

namespace pelton::broker {

struct ReadFacts {
  enum class Range : uint8_t { kIntact, kMissing, kDamaged };
  enum class Reader : uint8_t {
    kConsumer,  // This includes share groups and coordinators.
    kRecoveringLeader,
    kFollowerInIsr,  // The follower is in the committed or the proposed ISR.
    kOtherFollower,
  };

  GapSearch::State search = GapSearch::State::kSearching;
  Range range = Range::kIntact;  // The offset lies in such a range.
  Reader reader = Reader::kConsumer;
  bool uncertain_transactions = false;  // The load has skipped damage, which may be a transaction marker.
};

// Returns whether the read would skip or misread records that another replica may have.
bool read_must_wait(const ReadFacts& facts);

struct AttemptFacts {
  GapSearch::State before = GapSearch::State::kSearching;
  GapSearch::State outcome = GapSearch::State::kSearching;  // An interrupted attempt ends in kSearching.
  bool has_gap = true;
  bool new_findings = false;    // Damage has been reported since the attempt began.
  bool leader_differs = false;  // The present leader has a range in a form that does not fit into this log.
};
struct AttemptResult {
  enum class Action : uint8_t { kRepaired, kRepeat, kRecord, kRecordAndRefill };

  Action action = Action::kRepeat;
  GapSearch::State state = GapSearch::State::kSearching;  // The last two actions record this state.
};

AttemptResult judge_attempt(const AttemptFacts& facts);
// Returns whether the first attempt has kept a reader waiting for longer than most repairs take.
bool is_slow_attempt(const GapSearch& search, uint64_t now_ns);

// A leader with a range that is still open.
struct DamagedLeader {
  GapSearch::State search = GapSearch::State::kSearching;
  bool reader_waits = false;
  bool uncommitted_damage = false;
  bool can_rejoin = false;  // As a follower, it could append at once.
  size_t isr_size = 0;
  size_t min_isr = 0;
  Handover handover = Handover::kNone;  // This one is in progress.
  uint64_t found_ns = 0;
  uint64_t last_handover_ns = 0;
  uint64_t backoff_ns = 0;
  uint64_t now_ns = 0;
};

// Returns the handover that has to begin now, if any.
Handover handover_for_repair(const DamagedLeader& leader);

}  // namespace pelton::broker
