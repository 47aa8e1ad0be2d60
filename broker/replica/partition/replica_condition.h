// What a broker knows about the completeness and the health of one of its replicas (docs/design/replicas.md).
//
// The layers that find something out write it here, and ElectionGuard decides from it whether the replica may lead.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "storage/log/log.h"

namespace pelton::broker {

enum class Impairment : uint8_t {
  kNoResources,  // Writes lack disk space, descriptors or memory.
  kStalled,      // A write, a sync or a truncation does not return.
  kUnreadable,
  kFailed,  // The log has failed and is loaded again.
};

// A reason to verify a part of a log at once.
struct Suspicion {
  int64_t offset = 0;
  uint64_t bytes = 0;   // The batches at the offset are verified, and at least this much after them.
  uint32_t weight = 2;  // A higher weight goes first. For a reader that repeats an offset, it counts the repeats.
};

// The reason why a follower has to copy its leader's log from the start.
enum class Refill : uint8_t { kNone, kMissingSegments, kMissedDeletions, kLostRecords };

// The steps that keep a fetch of a discarded copy from admitting its empty successor to the ISR.
enum class Fetching : uint8_t {
  kNever,
  kActive,
  kStopping,  // The follower waits until the leader has handled its last fetch.
  kStopped,
  kFencing,  // The incomplete id has been sent since then.
};

// The state of a copy that waits for a refill, or that is unverified.
struct RefillProgress {
  uint64_t leave_ns = 0;   // A working copy may leave the ISR at this time, unless it is 0.
  bool postponed = false;  // Its wait for the other replicas has been logged.
  bool watched = false;    // RefillBudget knows the copy.
  bool behind = true;      // The copy is not known to have reached its leader's high watermark.
  bool excluded = false;   // The metadata has shown the incomplete id without this broker as a possible leader.
  std::optional<int64_t> max_bytes;  // The follower pauses at this size, because its disk is short of space.
  int64_t moved_end = -1;            // The log was closed cleanly at this offset, in another log directory.
  uint64_t leaderless_ns = 0;        // The copy has had no leader since this time, unless it is 0.
};

// The search for other copies of a log's missing and damaged ranges. It has no meaning while there is no such range.
struct GapSearch {
  // A log with several ranges has the highest of their states. No state ends because time has passed.
  enum class State : uint8_t {
    kNoCopy,      // Every other assigned replica has responded that it lacks the range.
    kUnanswered,  // A replica that may have the range has not supplied it.
    kBlocked,     // A replica probably has the range, but it cannot be copied into this log.
    kSearching,
  };

  State state = State::kSearching;
  bool reader_waits = false;    // A reader has been refused in this leader epoch.
  bool reloading = false;       // The log is failed only in order to load it again.
  bool has_new_marker = false;  // A follower has appended a gap marker, which the log reports after its next load.
  uint32_t reports = 0;         // It counts the findings.
  uint64_t found_ns = 0;
  uint64_t reload_ns = 0;        // The reload began at this time, unless it is 0.
  std::vector<int32_t> holders;  // These brokers may have a range, according to the last attempt.
  // The next attempt gives up the ranges inside these offsets that it cannot repair. A new finding cancels that.
  std::optional<storage::OffsetRange> accepted;
};

struct ReplicaCondition {
  [[nodiscard]] bool stops_fetching() const { return fetching > Fetching::kActive; }

  // This copy is the one that the ISR and the eligible leader replicas refer to.
  bool verified = true;
  // This unverified copy has fetched everything that a leader had at some time after the copy was loaded.
  bool caught_up = false;
  // A leader has confirmed the high watermark since the log was loaded.
  bool confirmed = false;
  // The copy had every committed record at this time, which is 0 if unknown.
  int64_t caught_up_ms = 0;
  Refill refill = Refill::kNone;
  Fetching fetching = Fetching::kNever;
  RefillProgress progress;
  std::optional<Impairment> impairment;  // ReplicaHealth sets it while the replica should leave its work to others.
  GapSearch gaps;
};

}  // namespace pelton::broker
