// SyncState records how much of a log is on stable storage, and how much has to be. SyncQueue performs the syncs.
//
// The recovery point never passes the synced end, or a rolled segment whose indexes and snapshot may not be durable.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <utility>

#include "reactor/core/timer_wheel.h"
#include "storage/file/log_types.h"
#include "storage/format/durable_marks.h"
#include "storage/log/core/journal_state.h"
#include "storage/log/core/offset_observer.h"

namespace pelton::storage {

struct DirectorySync;  // sync_queue.h
struct SyncPlan;       // sync_queue.h

class SyncState : public ObservedOffsets {
 public:
  explicit SyncState(const Timer& on_flush_due) : flush_timer_(on_flush_due) {}

  // Returns the state that the shard's logs in the same log directory share. It may be null for an offline log, and
  // for a log that a worker is loading.
  DirectorySync* directory() const { return directory_; }
  void set_directory(DirectorySync* within) { directory_ = within; }

  // Returns the log's slot in the durable marks of its log directory, if it has one.
  const std::optional<DurableMarks::Slot>& mark() const { return mark_; }
  void keep_mark(std::optional<DurableMarks::Slot> slot) { mark_ = slot; }
  std::optional<DurableMarks::Slot> take_mark() { return std::exchange(mark_, std::nullopt); }

  JournalState& journal() { return journal_; }
  const JournalState& journal() const { return journal_; }
  void note_durable_in_journal(const LogPosition& position) { assign(journal_.durable, position); }
  // The timer enforces flush.ms.
  Timer& flush_timer() { return flush_timer_; }

  const LogPosition& end() const { return end_; }
  const LogPosition& durable_end() const { return journal_.durable.offset > end_.offset ? journal_.durable : end_; }
  int64_t recovery_point() const { return has_unsynced_roll() ? std::min(end_.offset, unsynced_roll_) : end_.offset; }
  // Returns false, and changes nothing, unless `position` is beyond the synced end.
  bool advance(const LogPosition& position) {
    if (position.offset <= end_.offset) return false;
    assign(end_, position);
    return true;
  }
  // These two set the end without a check. claim_only() is for a log whose segments cannot be read.
  void reset_end(const LogPosition& position) { assign(end_, position); }
  void claim_only(int64_t offset) { assign(end_.offset, offset); }

  // Returns whether the names of the log's directory and of the files that it was created with are durable.
  bool directory_durable() const { return directory_durable_; }
  void note_new_directory() { directory_durable_ = false; }
  void note_directory_synced() { directory_durable_ = true; }

  bool has_unsynced_roll() const { return unsynced_roll_ >= 0; }
  int64_t unsynced_roll() const { return unsynced_roll_; }
  // Holds the recovery point at a closed segment until the next note_files_synced().
  void hold_recovery_point(int64_t base_offset) {
    if (!has_unsynced_roll()) unsynced_roll_ = base_offset;
  }
  void note_roll(int64_t old_base, const LogPosition& start) {
    hold_recovery_point(old_base);
    if (end_.offset == start.offset) assign(end_, start);
  }
  // The files that the log had when the segment at `covered_base` was active are durable, and so are their names.
  void note_files_synced(int64_t covered_base, int64_t active_base) {
    directory_durable_ = true;
    unsynced_roll_ = active_base > covered_base ? covered_base : -1;
  }
  // A worker has synced every file and name of the log.
  void note_all_synced(const LogPosition& written_end) {
    note_files_synced(written_end.segment_base, written_end.segment_base);
    unsynced_records_ = 0;
    assign(end_, written_end);
  }
  // Starts again from the result of a load.
  void restart_from(int64_t loaded_unsynced_roll, const LogPosition& written_end) {
    assign(end_, written_end);
    unsynced_roll_ = loaded_unsynced_roll;
    goal_ = 0;
    unsynced_records_ = 0;
  }

  // Syncs continue until the end has reached the goal.
  int64_t goal() const { return goal_; }
  void raise_goal(int64_t offset) { goal_ = std::max(goal_, offset); }
  void note_written(uint64_t records) { unsynced_records_ += records; }
  bool flush_due(int64_t flush_messages) const {
    return unsynced_records_ >= static_cast<uint64_t>(std::max<int64_t>(flush_messages, 1));
  }

  // A log has at most one sync in flight, which makes it durable up to covers().
  bool in_flight() const { return in_flight_; }
  const LogPosition& covers() const { return covers_; }
  void start(const LogPosition& position, bool keeps_record_count) {
    in_flight_ = true;
    covers_ = position;
    if (!keeps_record_count) unsynced_records_ = 0;
  }
  // Keeps syncs from starting until finish().
  void block() { in_flight_ = true; }
  void finish() { in_flight_ = false; }
  // Returns the plan that points to this log, or null. A log that is destroyed has to clear that pointer.
  SyncPlan* plan() const { return plan_; }
  void attach_plan(SyncPlan& started) { plan_ = &started; }
  void detach_plan() { plan_ = nullptr; }

 private:
  DirectorySync* directory_ = nullptr;
  SyncPlan* plan_ = nullptr;
  std::optional<DurableMarks::Slot> mark_;
  JournalState journal_;
  Timer flush_timer_;
  LogPosition end_;
  LogPosition covers_;
  int64_t unsynced_roll_ = -1;  // This is the base offset of the first segment that holds the recovery point, or -1.
  int64_t goal_ = 0;
  uint64_t unsynced_records_ = 0;
  bool directory_durable_ = true;
  bool in_flight_ = false;
};

}  // namespace pelton::storage
