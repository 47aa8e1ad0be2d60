// One shard's part of the commit journal in one log directory (docs/design/journal.md).
//
// Written batches are published as entries to a SharedJournal, where one write makes many of them durable. A checkpoint
// (journal_checkpoint.h) later writes the tails and syncs the segments, which releases the entries. A log waits in a
// queue while room for its entry is about to become free. Whatever the journal declines is synced by SyncQueue.
//
// Invariants:
// - An entry starts where the log's previous entry or its synced end is, or else begins the next segment.
// - The names of a segment and its directory are durable, or the entry that begins them is live.
// - A log is a member from its first entry until its last one has been durably released.
//
// One shard owns the object. It outlives the logs, and must not be destroyed while busy() is true.
#pragma once

#include <sys/uio.h>

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/file/disk_health.h"
#include "storage/journal/journal_lane.h"
#include "storage/log/core/log.h"
#include "storage/log/write/journal_checkpoint.h"
#include "storage/log/write/journal_member.h"

namespace pelton::storage {

class SharedJournal;
struct DirectorySync;
struct JournalTag;
struct StorageCounters;

class Journal final : JournalClient {
 public:
  // A larger batch is synced directly, so that it is not written twice.
  static constexpr uint64_t kBulkBytes = uint64_t{64} << 10;
  // So is a larger backlog of small batches. A volume needs longer for these bytes than for the operations of a sync.
  static constexpr uint64_t kMaxBacklogBytes = uint64_t{256} << 10;

  Journal(Loop& loop, UnsyncedFiles& unsynced, DirectorySync& directory, StorageCounters& counters,
          std::shared_ptr<SharedJournal> shared, Shard* shard, std::shared_ptr<DiskScheduler> disk);
  ~Journal();
  Journal(const Journal&) = delete;
  Journal& operator=(const Journal&) = delete;

  // Returns whether the journal is likely to take the log's next `bytes`, so that they need not be in the file.
  bool expects(Log::Parts& log, uint64_t bytes);
  // Adds the batches that end at the log's written end to the next round, if the journal can take them.
  void add(Log::Parts& log, std::span<const iovec> batches, uint64_t bytes);
  // Takes on what add() has left out, now or when there is room, and returns whether it does. The batches are read from
  // memory. Without this, a log that always has a sync in flight would never return to the journal.
  bool catch_up(Log::Parts& log);
  // See SyncQueue::may_change_below.
  bool may_change_below(Log::Parts& log, int64_t end_offset);
  // The log is being destroyed because its topic was deleted or its files were loaded and synced again.
  void forget(Log::Parts& log);
  // Returns whether no destroyed log has live entries. Until then, call it repeatedly.
  bool release_forgotten();
  // Returns whether a destroyed log has a live entry at offset 0, from which a replay may create its directory.
  [[nodiscard]] bool may_rebuild_forgotten() const;
  // See SyncQueue::keeps_entries.
  [[nodiscard]] bool keeps_entries(const Log::Parts& log) const;
  // Call when a sync may have ended or a log may have failed.
  void note_progress();
  // Takes no more entries. When all shards of the journal have called it, a last checkpoint removes the file, unless a
  // failed log has entries in it.
  void close();
  // Starts nothing more, so the file keeps its entries when the logs are destroyed.
  void abandon();
  // Returns whether an operation is in flight.
  bool busy() const;
  // Returns whether nothing is in flight or about to start.
  bool idle() const;

 private:
  using Member = JournalMember;
  struct Entry {
    Log::Parts* log;  // It is null after the log has been destroyed.
    int64_t start_offset;
    LogPosition end;
    uint64_t lane_end;
    uint64_t bulk_before = 0;
  };
  enum class Life { kOpen, kDraining, kClosing, kClosed };
  enum class Room { kNow, kAfterRound, kAfterRelease, kNone };

  bool may_take(Log::Parts& log, uint64_t bytes, uint64_t queued_bytes = 0);
  [[nodiscard]] bool is_lane_long() const;
  [[nodiscard]] bool must_queue(const Log::Parts& log) const;
  [[nodiscard]] bool prefers_syncs() const;
  Room find_room(size_t bytes);
  Room room_for(Log::Parts& log, uint64_t bytes);
  bool read_back(Log::Parts& log, uint64_t bytes);
  void wait_for_room(Log::Parts& log);
  [[nodiscard]] bool is_overdue(uint64_t waiting_ns) const;
  void serve_waiting();
  Room publish_release(Member& member, const Log::Parts& log, int64_t offset);
  bool has_unreleased_forgotten() const;
  void start_tick();
  void report_logs();
  uint8_t* begin_entry(const Log::Parts& log, uint64_t bytes);
  void end_entry(Log::Parts& log, uint64_t bytes);
  void request(JournalLane::Request request);
  void flush();
  void run();
  void schedule_run() override;
  void on_round_started(size_t bytes) override;
  void on_lane_changed() override;
  void confirm_entries(uint64_t durable);
  void take_entries_back();
  void want_checkpoint();
  void begin_checkpoint();
  void hurry();
  void report_synced();
  void on_release_done(bool released);
  void on_tick();
  void trim();

  Loop& loop_;
  DirectorySync& directory_;
  StorageCounters& counters_;
  std::shared_ptr<SharedJournal> shared_;
  JournalLane& lane_;
  std::vector<Entry> entries_;  // They have been published, but their logs have not been told of a result.
  DiskWatch::Operation oldest_entry_;
  std::vector<Member> members_;
  size_t reported_logs_ = 0;
  uint64_t confirmed_ = 0;  // The lane is durable up to this position.
  uint64_t bulk_end_ = 0;   // Counts the bytes of all bulk entries so far.
  IntrusiveList<Log::Parts, JournalTag> waiting_;
  bool room_is_overdue_ = false;  // No log waits for a checkpoint until there is room again.
  size_t batches_without_file_ = 0;

  JournalCheckpoint checkpoint_;
  bool checkpoint_wanted_ = false;
  bool has_forgotten_ = false;     // A member's log has been destroyed without a release.
  uint64_t forgotten_end_ = 0;     // The releases of the other destroyed logs end at this position of the lane.
  bool release_failed_ = false;    // No checkpoint starts before the next tick.
  DiskScheduler::Sync in_flight_;  // It lasts for as long as there are entries.

  bool running_ = false;   // run() is on the stack.
  uint32_t requests_ = 0;  // run() passes them to the lane.
  Life life_ = Life::kOpen;
  bool abandoned_ = false;
  bool starts_syncs_ = false;  // run() starts the syncs that have been asked for.
  uint64_t rounds_at_tick_ = 0;
  uint64_t cut_sequence_ = 0;
  uint64_t cut_ns_ = 0;
  TurnEnd run_ = TurnEnd::bind<&Journal::run>(this, kPhaseAnswer);
  Timer gather_limit_ = Timer::bind<&Journal::flush>(this);
  Timer room_due_ = Timer::bind<&Journal::schedule_run>(this);
  Timer erasure_due_ = Timer::bind<&Journal::trim>(this);
  Timer tick_ = Timer::bind<&Journal::on_tick>(this);
};

}  // namespace pelton::storage
