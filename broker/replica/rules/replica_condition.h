// What a broker knows about the completeness and the health of one of its replicas (docs/design/replicas.md#states).
//
// The state consists of small machines, which change only through their events. The rules in this folder decide from
// it, and transitions.h lists the changes that may occur.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "storage/log/core/log.h"

namespace pelton::broker {

enum class ReplicaEvent : uint8_t;  // transitions.h

enum class Impairment : uint8_t {
  kNoResources,  // Writes lack disk space, descriptors or memory.
  kStalled,      // A write, a sync or a truncation does not return.
  kUnreadable,
  kFailed,  // The log has failed and is loaded again.
};

// An event that other subsystems act on takes this listener, and announces itself when the state has changed.
// RefillNeed::on_repaired() and on_copies_differ() are part of the end of a repair attempt, which GapSearch announces.
class ConditionListener {
 public:
  virtual void on_condition_changed() = 0;

 protected:
  ~ConditionListener() = default;
};

// A reason to verify a part of a log at once.
struct Suspicion {
  int64_t offset = 0;
  uint64_t bytes = 0;   // The batches at the offset are verified, and at least this much after them.
  uint32_t weight = 2;  // A higher weight goes first. For a reader that repeats an offset, it counts the repeats.
};

// A copy has never had every committed record. Unlike 0, this time is checkpointed, so a restart does not replace it.
inline constexpr int64_t kNeverCaughtUpMs = 1;

// What is known about a copy that may lack committed records, until it has joined the ISR.
struct PartialCopy {
  bool behind = true;                     // It is not known to have reached its leader's high watermark.
  int64_t sufficient_end = INT64_MAX;     // A copy that catches up is verified here, even if the leader has more.
  std::optional<int64_t> moved_end;       // The log was closed cleanly at this offset, in another log directory.
  std::optional<uint64_t> leaderless_ns;  // This broker has been active without a leader since this time.
};

// The disk space of a replica that copies its leader's log, for a refill or for a reassignment.
struct CopySpace {
  bool budgeted = false;  // RefillBudget knows the copy.
  // The log may grow to this size until the next measurement. The size is 0 while the disk has no room for copies.
  std::optional<int64_t> max_bytes;
  bool paused = false;  // The follower has stopped copying, because that size is 0.
};

// Whether this copy is the one that the ISR and the eligible leader replicas refer to. A complete copy ignores the
// public events.
class Trust {
 public:
  enum class State : uint8_t {
    kComplete,
    kUnverified,  // The broker may be a candidate because of another copy, so this one must not be elected.
    kCatchingUp,  // The metadata cannot verify the copy, which therefore fetches under the incomplete id.
    kJoining,     // The copy is verified. It is a lagging follower, which only its own fetches can make a candidate.
  };

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] const std::optional<PartialCopy>& partial() const { return partial_; }

  void on_progress(bool behind);
  // The copy has been compared with the metadata. Only the first comparison can show that it was moved by hand.
  void on_compared();
  void on_leaderless(bool leaderless, uint64_t now_ns);

 private:
  friend class ReplicaCondition;

  void change(ReplicaEvent event, State to);

  State state_ = State::kComplete;
  std::optional<PartialCopy> partial_;
};

// Whether a working follower has to copy its leader's log from the start, and when it may leave the ISR for that.
class RefillNeed {
 public:
  enum class State : uint8_t { kNone, kCopiesDiffer, kMissedDeletions };

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool exists() const { return state_ != State::kNone; }
  [[nodiscard]] std::optional<uint64_t> leave_ns() const { return leave_ns_; }
  [[nodiscard]] bool postponed() const { return postponed_; }

  // The leader has a missing or damaged range in a form that does not fit into this log.
  void on_copies_differ();
  void on_missed_deletions(ConditionListener& listener);
  void on_repaired();
  // Only the leader that has shown the need is known to have what the replica lacks.
  void on_leader_changed();
  // The other replicas can do without this one. The first such event sets the time at which it leaves.
  void on_dispensable(uint64_t leave_ns);
  void on_indispensable() { leave_ns_.reset(); }
  // RefillBudget has changed its decision on whether the disk has room for a copy.
  static void on_room_changed(ConditionListener& listener) { listener.on_condition_changed(); }
  // The wait for the other replicas has been logged.
  void on_postponed() { postponed_ = true; }

 private:
  friend class ReplicaCondition;

  State state_ = State::kNone;
  bool postponed_ = false;
  std::optional<uint64_t> leave_ns_;
};

// The steps that keep a fetch of a discarded copy from admitting its empty successor to the ISR.
class FetchFence {
 public:
  enum class State : uint8_t {
    kNeverFetched,
    kFetching,
    kStopping,  // The follower waits until the leader has handled its last fetch.
    kStopped,
    kFenced,  // The incomplete id has been sent since then.
  };

  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] bool stops_fetching() const { return state_ > State::kFetching; }

  void on_fetch();
  void on_stop(ConditionListener& listener);
  void on_last_fetch_handled(ConditionListener& listener);
  void on_incomplete_id_sent();
  void on_resume(ConditionListener& listener);

 private:
  State state_ = State::kNeverFetched;
};

// The search for other copies of a log's missing and damaged ranges. It has no meaning while there is no such range.
class GapSearch {
 public:
  // A log with several ranges has the highest of their states. No state ends because time has passed.
  enum class State : uint8_t {
    kNoCopy,      // Every other assigned replica has responded that it lacks the range.
    kUnanswered,  // A replica that may have the range has not supplied it.
    kBlocked,     // A replica probably has the range, but it cannot be copied into this log.
    kSearching,
  };

  [[nodiscard]] State state() const { return state_; }
  // Returns whether a reader has been refused in this leader epoch.
  [[nodiscard]] bool reader_waits() const { return reader_waits_; }
  // Returns the number of findings since the log was loaded.
  [[nodiscard]] uint32_t findings() const { return findings_; }
  [[nodiscard]] uint64_t found_ns() const { return found_ns_; }
  // Returns the brokers that may have a range, according to the last attempt.
  [[nodiscard]] const std::vector<int32_t>& holders() const { return holders_; }
  // The next attempt gives up the ranges inside these offsets that it cannot repair. A new finding cancels that.
  [[nodiscard]] std::optional<storage::OffsetRange> accepted() const { return accepted_; }

  // With `is_first`, the log had no such range before.
  void on_finding(bool is_first, uint64_t now_ns);
  void on_attempt_began() { accepted_.reset(); }
  void on_attempt_failed(State result, std::vector<int32_t> holders, ConditionListener& listener);
  // A repair, retention or a truncation may have removed ranges from the log.
  static void on_ranges_changed(ConditionListener& listener) { listener.on_condition_changed(); }
  void on_loss_accepted(storage::OffsetRange offsets) { accepted_ = offsets; }
  void on_reader_refused() { reader_waits_ = true; }
  void on_new_leader_epoch() { reader_waits_ = false; }

 private:
  friend class ReplicaCondition;

  State state_ = State::kSearching;
  bool reader_waits_ = false;
  uint32_t findings_ = 0;
  uint64_t found_ns_ = 0;
  std::vector<int32_t> holders_;
  std::optional<storage::OffsetRange> accepted_;
};

// A load that the broker causes on purpose, because only a load finds a copied gap or rebuilds the producer state.
class PlannedReload {
 public:
  enum class State : uint8_t { kNone, kDue, kLoading };

  [[nodiscard]] State state() const;
  // Returns whether a follower has appended a gap marker, which the log reports only after its next load.
  [[nodiscard]] bool has_new_marker() const { return has_new_marker_; }
  [[nodiscard]] std::optional<uint64_t> began_ns() const;

  void on_marker_copied(ConditionListener& listener);
  void on_began(uint64_t now_ns);
  // Call it when the log reports a missing file. It returns true for the one report that on_began() has announced.
  [[nodiscard]] bool on_log_failed();

 private:
  struct Load {
    uint64_t began_ns = 0;
    bool expects_failure = true;
  };

  bool has_new_marker_ = false;
  std::optional<Load> load_;
};

class ReplicaCondition {
 public:
  enum class Health : uint8_t { kWorking, kImpaired };

  Trust& trust() { return trust_; }
  RefillNeed& refill() { return refill_; }
  FetchFence& fence() { return fence_; }
  GapSearch& gaps() { return gaps_; }
  PlannedReload& reload() { return reload_; }
  CopySpace& space() { return space_; }
  [[nodiscard]] const Trust& trust() const { return trust_; }
  [[nodiscard]] const RefillNeed& refill() const { return refill_; }
  [[nodiscard]] const FetchFence& fence() const { return fence_; }
  [[nodiscard]] const GapSearch& gaps() const { return gaps_; }
  [[nodiscard]] const PlannedReload& reload() const { return reload_; }
  [[nodiscard]] const CopySpace& space() const { return space_; }

  // Returns whether the metadata may name this copy, so that the controller can elect it.
  [[nodiscard]] bool verified() const { return complete() || trust_.state() == Trust::State::kJoining; }
  [[nodiscard]] bool complete() const { return !trust_.partial(); }
  // Returns a cause while the replica should leave its work to others.
  [[nodiscard]] std::optional<Impairment> impairment() const { return impairment_; }
  [[nodiscard]] Health health() const { return impairment_ ? Health::kImpaired : Health::kWorking; }
  // Returns whether a leader has confirmed the high watermark since the log was loaded.
  [[nodiscard]] bool confirmed() const { return confirmed_; }
  // Returns a time at which the copy had every committed record, or 0 if none is known.
  [[nodiscard]] int64_t caught_up_ms() const { return caught_up_ms_; }

  // The replica has been created for a copy that the metadata does not name.
  void on_found_unverified(std::optional<int64_t> moved_end);
  // The replica has been created for a copy that was joining when its broker stopped.
  void on_found_joining();
  // A log has been attached, whose last write was at `modified_ms`.
  void on_loaded(int64_t modified_ms, uint64_t now_ns);
  void on_catch_up_needed(int64_t sufficient_end, ConditionListener& listener);
  // The copy has reached that end, or has everything that a leader had at some time after the copy was found.
  void on_caught_up(ConditionListener& listener);
  // The metadata shows that no earlier copy makes the broker a candidate.
  void on_excluded();
  void on_completed();
  void on_adopted();
  // The leader has withdrawn, because it lacks records that it cannot copy.
  void on_withdrawn(ConditionListener& listener);
  // A reassignment has removed the replica and adds it again, while the controller still takes it for complete.
  void on_added_again();
  // Only the first cause is announced.
  void on_impaired(Impairment cause, ConditionListener& listener);
  void on_recovered(ConditionListener& listener);
  void on_confirmed() { confirmed_ = true; }
  void on_caught_up_at(int64_t time_ms) { caught_up_ms_ = time_ms; }

 private:
  void restart_refill_wait();

  Trust trust_;
  RefillNeed refill_;
  FetchFence fence_;
  GapSearch gaps_;
  PlannedReload reload_;
  CopySpace space_;
  std::optional<Impairment> impairment_;
  bool confirmed_ = false;
  int64_t caught_up_ms_ = 0;
};

}  // namespace pelton::broker
