// Log::Parts: what a log is made of. For storage/ only.
//
// Owner shard: the log's. Lifetime: the log's; a sync in flight may outlive it (sync_queue.h).
// Each part keeps its own invariants. The methods here are the operations that change several parts together.
#pragma once

#include <memory>

#include "reactor/base/intrusive_list.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/core/leader_epoch_file.h"
#include "storage/log/core/lifecycle.h"
#include "storage/log/core/log.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/core/log_home.h"
#include "storage/log/core/log_offsets.h"
#include "storage/log/core/log_producers.h"
#include "storage/log/core/log_reader.h"
#include "storage/log/core/log_tiering.h"
#include "storage/log/core/pending_appends.h"
#include "storage/log/core/retention.h"
#include "storage/log/core/segment_access.h"
#include "storage/log/core/segment_list.h"
#include "storage/log/core/shard_storage.h"
#include "storage/log/core/sync_state.h"
#include "storage/log/core/tail_state.h"
#include "storage/log/core/writeback_state.h"

namespace pelton::storage {

class LogTruncation;    // log_truncation.h
class ResumePoints;     // resume_points.h
class SegmentRenames;   // segment_renames.h
struct DirtyTag;
struct DurableTag;
struct JournalTag;
struct SyncTag;
struct UnmadeTag;
struct WritebackTag;

// A follower keeps a gap in the leader's offsets inside a segment, so that recovery can tell it from a lost tail. Only
// a larger gap than this lies between two segments, because the offsets of a segment have to fit 31 bits.
inline constexpr int64_t kMaxGapInSegment = int64_t{1} << 30;

struct Log::Parts : ListHook<DirtyTag>,
                    ListHook<DurableTag>,
                    ListHook<JournalTag>,
                    ListHook<SyncTag>,
                    ListHook<UnmadeTag>,
                    ListHook<WritebackTag> {
  Parts(ShardStorage& storage_, LogObserver& observer_, const std::string& data_directory,
        const std::string& directory_name, Uuid topic_id_, const LogConfig& config_);
  ~Parts();

  // Instead of loading: one segment that is not there, and ends where it begins.
  void begin_empty(int64_t end);
  // The same, and the log has failed.
  void begin_offline(int64_t log_start, int64_t end);

  // --- append_jobs.cc ---
  // Creates the directory and the first segment of a log that is `unmade`. It blocks, so it is meant for startup, and
  // it may be tried again after an error.
  Status make_files();

  // --- log_append.cc ---
  AppendResult append(MutableBytes batch, int32_t leader_epoch, AppendOrigin origin, int64_t now_ms,
                      int16_t transaction_version);
  // Returns whether the log accepts batches now.
  bool begin_append();
  // Queues a batch that has its offsets and leader epoch, after a roll if one is due.
  proto::ErrorCode queue_batch(const proto::BatchView& batch, AppendOrigin origin, int64_t now_ms,
                               bool historic = false);
  // Returns whether the queued rolls leave memory for another one.
  bool may_roll() const;
  // Returns the segment that takes the next batch. It is ahead of active() while a roll is queued.
  Segment& newest_segment();
  // Queues the end of that segment and the creation of the next one, which joins `segments` when its file exists.
  void start_roll();
  bool rolling() const;
  // Makes a segment whose file has been created the active one.
  void activate(std::unique_ptr<Segment> segment);
  void draw_roll_jitter();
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

  // --- log_tail.cc ---
  // Has the whole tail written, and lets no new one begin for a second, so that a caller that polls finds none.
  void clear_tail();

  // --- retention.cc ---
  void set_log_start_offset(int64_t offset);

  Segment& active() const { return segments.active(); }
  bool has_tail() const { return access.is_active(Activity::kTail); }
  int64_t local_start() const {
    return state.offline() ? offsets.start() : std::max(offsets.start(), segments[0].base_offset());
  }
  bool has_remote_prefix() const { return offsets.start() < local_start(); }
  std::string path(std::string_view name) const { return *directory + "/" + std::string(name); }

  ShardStorage& storage;
  LogHome* home = nullptr;  // null: its directory is not there
  LogDir* log_dir() const { return home != nullptr ? &home->log_dir() : nullptr; }
  FileSystem& files;
  LogObserver& observer;
  std::shared_ptr<const std::string> directory;
  Uuid topic_id;
  LogConfig config;

  Lifecycle state;
  SegmentAccess access{state};
  LogOffsets offsets;
  SegmentList segments{*storage.descriptors};
  LeaderEpochFile epochs;
  ProducerLog producers;
  SyncState sync;
  TailState tail;
  WritebackState writeback;
  UnwrittenShare unwritten;
  Retention retention;
  LogCompaction compaction{*this};
  LogFindings findings{*this};
  LogTiering tiering{*this};
  ActiveProducers active_producers{*this};

  // These hold the work of kCreation, kRenames and kTruncation. Other activities ask `access` instead.
  std::optional<TopicPartition> unmade;
  std::shared_ptr<SegmentRenames> renames;
  std::shared_ptr<LogTruncation> truncation;
  uint32_t truncations = 0;
  // Damage has kept a check from rebuilding an empty transaction index. Log moves this to its findings.
  bool may_lack_aborts = false;
  bool producers_paused = false;  // See ActiveProducers::pause().
  bool dirty_in_bulk = false;     // AppendQueue has last linked the log into its bulk queue.

  uint64_t bytes_after_resume_point = 0;       // These bytes follow the newest point, which may not be saved yet.
  std::shared_ptr<ResumePoints> resume_points;  // It is null unless a point waits to be saved.

  std::unique_ptr<OffsetObserver> invariants;  // It is null in a broker.

  // For AppendQueue.
  std::unique_ptr<PendingAppends> pending;

 private:
  // The batch, at `position` of the active segment, is the log's newest from now on.
  void note_appended(const proto::BatchView& batch, uint64_t position);
  Status sync_all();
  void on_flush_due();
};

}  // namespace pelton::storage
