// Log::Parts: what a log is made of. For storage/ only.
//
// Owner shard: the log's. Lifetime: the log's; a sync in flight may outlive it (sync_queue.h).
// Invariants: segments ascend by base offset and there is always one; only the last (active) one grows;
// a segment joins them only when all before it is written, so no closed segment has queued bytes.
#pragma once

#include <array>
#include <memory>
#include <vector>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/timer_wheel.h"
#include "storage/format/leader_epochs.h"
#include "storage/format/transaction_index.h"
#include "storage/log/append_queue.h"
#include "storage/log/journal_state.h"
#include "storage/log/log.h"
#include "storage/log/log_home.h"
#include "storage/log/shard_storage.h"
#include "storage/log/sync_queue.h"
#include "storage/producer/producer_state.h"
#include "storage/segment/segment.h"
#include "storage/segment/timestamp_search.h"

namespace pelton::storage {

class LogTruncation;    // log_truncation.h
class SegmentRenames;   // segment_renames.h
struct CompactionPlan;  // compaction_plan.h
enum class DeletionReason : uint8_t;  // segment_renames.h
struct DirtyTag;
struct SyncTag;
struct UnmadeTag;

// A follower keeps a gap in the leader's offsets inside a segment, so that recovery can tell it from a lost tail. Only
// a larger gap than this lies between two segments, because the offsets of a segment have to fit 31 bits.
inline constexpr int64_t kMaxGapInSegment = int64_t{1} << 30;

struct Log::Parts : ListHook<DirtyTag>, ListHook<SyncTag>, ListHook<UnmadeTag> {
  Parts(ShardStorage& storage_, LogObserver& observer_, const std::string& data_directory,
        const std::string& directory_name, Uuid topic_id_, const LogConfig& config_);
  ~Parts();

  // Instead of loading: one segment that is not there, and ends where it begins.
  void begin_empty(int64_t end);
  // The same, and the log has failed.
  void begin_offline(int64_t log_start, int64_t end);

  // --- log_creation.cc ---
  // Creates the directory and the first segment of a log that is `unmade`. It blocks, so it is meant for startup, and
  // it may be tried again after an error.
  Status make_files();

  // --- log_append.cc ---
  AppendResult append(MutableBytes batch, int32_t leader_epoch, AppendOrigin origin, int64_t now_ms,
                      int16_t transaction_version);
  // Returns whether the log accepts batches now.
  bool begin_append();
  // Queues a batch that has its offsets and leader epoch, after a roll if one is due.
  proto::ErrorCode queue_batch(const proto::BatchView& batch, AppendOrigin origin, int64_t now_ms);
  // Returns whether the queued rolls leave memory for another one.
  bool may_roll() const;
  // The batch, at `position` of the active segment, is the log's newest from now on.
  void note_appended(const proto::BatchView& batch, uint64_t position);
  // Returns the segment that takes the next batch. It is ahead of active() while a roll is queued.
  Segment& tail();
  // Queues the end of tail() and the creation of the next segment, which joins `segments` when its file exists.
  void start_roll();
  // Rolls so that the active segment can be deleted. `done` runs at the end of an iteration, unless the log is closed
  // or destroyed first.
  void start_roll_to_delete(std::function<void(Status)> done);
  bool rolling() const;
  // Makes a segment whose file has been created the active one.
  void activate(std::unique_ptr<Segment> segment);
  void draw_roll_jitter();
  Status sync_all();
  Status close();
  // Its mark in the data directory: up to where it is known to be on stable storage.
  void add_mark(int32_t partition, int64_t offset);
  void set_mark();
  // Notes a failure. tell_failure() passes it on to the observer, once, from the end of a turn.
  void fail(SysError error);
  void tell_failure();
  // The disk is full, or something else that passes is in the way: appends are refused for a moment, and then
  // tried again; the observer is told from the end of a turn.
  void suspend(SysError error);
  // An error that does not pass fails the log.
  void suspend_or_fail(SysError error);
  // Rolls back everything that is queued, so that the log ends where its file does, and then suspends or fails it.
  void take_back(SysError error);
  // What belongs to a write but not into the segment: the epochs' file.
  Status flush_epochs();

  // --- log_producers.cc ---
  // Makes the producer state: newest sound snapshot, then the batches. Start-up only.
  Status load_producers();
  // Takes one batch at `position` into state and, when it aborts a transaction, into the index. Returns
  // the transaction that it ends.
  Result<std::optional<CompletedTransaction>> apply_to_producers(const proto::BatchView& batch,
                                                                 Segment& segment, uint64_t position);
  Status write_snapshot(int64_t offset);
  // Returns the snapshots that one at `offset` replaces: those that are not at the start of a segment.
  std::vector<int64_t> snapshots_replaced_by(int64_t offset) const;
  void note_snapshot(int64_t offset, const std::vector<int64_t>& replaced);
  std::optional<LogPosition> first_unstable(int64_t high_watermark);
  Result<std::vector<AbortedTransaction>, proto::ErrorCode> aborted_transactions(
      int64_t offset, const FileSlice& slice);
  Result<int64_t> upper_bound_of(size_t segment_index, uint64_t position);

  // --- log_read.cc ---
  struct Found {
    Segment* segment = nullptr;  // null: no such batch
    BatchPlace place;
  };
  Result<Found> find_batch(int64_t offset);
  Result<FileSlice, proto::ErrorCode> read(int64_t offset, uint32_t max_bytes, const LogPosition& upper,
                                           bool first_batch_whole, bool needed);
  std::optional<LogPosition> position_of(int64_t offset);
  uint64_t bytes_between(const LogPosition& from, const LogPosition& to) const;
  // How far a reader may go in this segment.
  uint64_t readable_end(const Segment& segment, const LogPosition& upper) const;
  Status visit_batches(int64_t from_offset, void* visitor, VisitBatch visit);
  // The answer of a lookup whose read gave this error; the observer is told when it is the disk's.
  std::unexpected<proto::ErrorCode> unreadable(SysError error);

  // --- log_timestamps.cc ---
  Result<std::optional<TimestampSearch>, proto::ErrorCode> search_timestamp(int64_t timestamp,
                                                                            const LogPosition& upper,
                                                                            int64_t searched_to);
  Result<std::optional<TimestampSearch>, proto::ErrorCode> search_max_timestamp(const LogPosition& upper);
  Result<TimestampSearch, proto::ErrorCode> make_search(Segment& segment, uint64_t position, uint64_t end,
                                                        int64_t timestamp);

  // --- retention.cc ---
  int apply_retention(int64_t now_ms, int64_t high_watermark);
  void look_at_retention(int64_t now_ms, int64_t high_watermark);
  // Returns a reason for each segment, from the first on, that is past the limits and below the high watermark.
  std::vector<DeletionReason> find_expired(int64_t now_ms, int64_t high_watermark, uint64_t& read_budget);
  // Set by look_at_retention() for the next apply_retention(): whether it stopped at its read budget.
  std::optional<bool> retention_unfinished;
  // The state of the roll that lets retention delete the whole log. A pass of retention rolls at most once.
  enum class RetentionRoll : uint8_t { kNone, kRunning, kEnded };
  RetentionRoll retention_roll = RetentionRoll::kNone;
  Status retention_roll_outcome;
  void set_log_start_offset(int64_t offset);
  // The renames that retention or compaction has started and not yet collected, or null.
  std::shared_ptr<SegmentRenames> renames;

  // --- log_compaction.cc ---
  std::optional<CompactionPlan> plan_compaction(int64_t now_ms, const LogPosition& stable,
                                                std::span<const OffsetRange> gaps);
  Status find_aborted_behind(int64_t end, std::vector<AbortedTransaction>& aborted);
  Status put_in_place(int64_t base_offset, uint64_t size);
  // Call for the marker of a transaction that began in an earlier segment than tail().
  void note_late_marker(const CompletedTransaction& completed);
  void forget_durable_markers();

  int64_t recovery_point() const;
  Segment& active() { return *segments.back(); }
  const Segment& active() const { return *segments.back(); }
  // The segment whose range holds `offset`: the last with a base at or below it.
  size_t segment_index(int64_t offset) const;
  uint64_t size_bytes() const;
  std::string path(std::string_view name) const { return *directory + "/" + std::string(name); }
  void on_flush_due();

  ShardStorage& storage;
  LogHome* home = nullptr;  // null: its directory is not there
  LogDir* log_dir() const { return home != nullptr ? &home->log_dir() : nullptr; }
  FileSystem& files;
  LogObserver& observer;
  std::shared_ptr<const std::string> directory;
  Uuid topic_id;
  LogConfig config;

  std::vector<std::unique_ptr<Segment>> segments;
  SegmentPin kept_open;  // the active one, when its file is never to be closed
  LeaderEpochs epochs;
  int32_t led_epoch = -1;       // The epoch of begin_leader_epoch(), until the log follows another leader.
  bool epochs_dirty = false;    // to be written to the file
  bool epochs_unsaved = false;  // begun, but without records: the file waits for the first
  std::unique_ptr<ProducerState> producers;  // never null once loaded
  std::vector<int64_t> snapshots;            // offsets of the .snapshot files, ascending
  int64_t snapshot_offset = -1;              // of the one that was read or written last

  int64_t clean_end = 0;  // compaction: before it each key is there once
  // Markers in one segment that end transactions of earlier segments, and that a power loss may still remove.
  struct LateMarkers {
    int64_t first_offset = 0;  // The oldest of the transactions begins here.
    int64_t end_offset = 0;    // The newest marker ends here.
  };
  std::vector<LateMarkers> late_markers;
  int64_t merged_end = 0;  // Below this offset, no segments are left to merge.
  std::shared_ptr<SegmentSwap> unfinished_swap;
  std::shared_ptr<LogTruncation> truncation;  // While it is set, the segments must not be read.
  uint32_t truncations = 0;
  int64_t log_start_offset = 0;
  int64_t next_offset = 0;
  LogPosition written_end;
  LogPosition synced_end;

  std::optional<TopicPartition> unmade;  // a new log that has no files yet: whose they will be
  bool closed = false;
  bool frozen = false;  // A move is switching directories, so appends stay queued and no file changes (log_move.h).
  bool offline = false;  // failed from the start: nothing is known of its files
  bool unopened = false;
  bool failed = false;
  bool failure_told = false;
  SysError failure;
  std::optional<SysError> suspended;  // to be told
  uint64_t refuses_until_ns = 0;

  // The newest batches, so that readers at the tail need no index.
  struct Recent {
    int64_t segment_base = -1;
    BatchPlace place;
  };
  static constexpr size_t kRecent = 8;
  std::array<Recent, kRecent> recent;
  size_t recent_at = 0;

  // For AppendQueue.
  std::unique_ptr<PendingAppends> pending;
  uint64_t unsynced_records = 0;
  uint64_t written_back = 0;  // position up to which write-back was started in the active segment
  uint64_t synced_write_ns = 0;  // the last write, when each is synced

  // For SyncQueue.
  bool directory_durable = true;  // its name, and those of the files it was made with, are on disk
  DirectorySync* directory_sync = nullptr;
  FileSync* file_sync = nullptr;  // in flight
  std::optional<DurableMarks::Slot> mark;
  // Base offset of the first rolled segment whose indexes may not be on stable storage; -1: none.
  int64_t unsynced_roll_from = -1;
  bool sync_in_flight = false;
  JournalState journal;
  int64_t sync_goal = 0;    // syncs go on until synced_end reaches it
  LogPosition sync_covers;  // of the directory sync in flight
  Timer flush_timer;
};

}  // namespace pelton::storage
