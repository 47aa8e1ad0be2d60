// SyncQueue: brings written bytes of one shard's logs to stable storage, off the shard's path.
//
// Every file gets its own fdatasync and every directory its own fsync. If many logs wait at once, or if busy logs have
// left the journal (busy_commits.h), a group of them is written back first, or shares a sync (group_writeback.h).
//
// A log has at most one sync in flight, which covers the writes that had returned when it started. Usually that
// is one fdatasync of the active segment. The first sync of a new log, and the first after a roll, go on to the other
// files that have changed and to the partition directory. A new log finally waits for an fsync of the log directory.
//
// Small appends usually become durable through the commit journal (journal.h), whose checkpoints use these syncs.
// While clients wait for syncs on a disk, segments are written back in small steps beforehand (writeback.h).
//
// Each log directory has its own bounded number of parallel syncs and its own queue, so a disk that hangs delays no
// other. A failed sync is never retried.
// A sync that finds no free descriptor has not reached the disk, so it starts again after a pause.
//
// Owner shard: one. Lifetime: outlives the logs; a log may be destroyed while its sync is in flight.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/io.h"
#include "reactor/core/loop.h"
#include "storage/file/directory_work.h"
#include "storage/file/disk_health.h"
#include "storage/file/file_slice.h"
#include "storage/file/open_file.h"
#include "storage/file/shared_sync.h"
#include "storage/file/unsynced_files.h"
#include "storage/format/durable_marks.h"
#include "storage/journal/journal_groups.h"
#include "storage/log/core/log.h"
#include "storage/log/write/commit_meter.h"
#include "storage/log/write/journal.h"

namespace pelton::storage {

class BusyCommits;
class CutBarrier;
class GroupWriteback;
class LookupFiles;
class ResumePoints;
class SyncQueue;
class WriteGate;
class Writeback;
struct DirectorySync;
struct StorageCounters;
struct DurableTag;
struct ResumePointsTag;
struct SyncTag;
using SyncList = IntrusiveList<Log::Parts, SyncTag>;

// The writeback of a group keeps no sync waiting for longer than this, and a commit no write.
inline constexpr uint64_t kMaxCommitDelayNs = 100'000'000;

// Waits for a sync of `paths` that starts after want(). A path that no longer exists is skipped. `done` is called once,
// with 0 or a negative errno. The waiter unlinks itself when it is destroyed.
struct SyncWaiterTag;
struct SyncWaiter : ListHook<SyncWaiterTag> {
  void* owner = nullptr;
  void (*done)(void* owner, int32_t result) = nullptr;
  // SyncQueue::want sets these two.
  DirectorySync* within = nullptr;
  std::vector<SyncPath> paths;
};
using SyncWaiters = IntrusiveList<SyncWaiter, SyncWaiterTag>;

// What one sync has to make durable.
struct SyncPlan {
  Log::Parts* log = nullptr;  // Null for a waiter, and after the log has been destroyed.
  LogPosition covers;
  int64_t next_segment = 0;  // The segments with base offsets from here to last_segment are still to be synced.
  int64_t last_segment = -1;
  std::vector<SyncPath> paths;
  bool holds_writes = false;  // The log's next batches stay in its queue.
};

// The sync of one log or one waiter. It syncs the log's segments and then `paths`, one at a time.
struct FileSync : SyncPlan, ListHook<> {
  explicit FileSync(SyncQueue& queue);
  void release_writes();
  void on_done(int32_t result);
  int32_t load_inode(FileSystem& files);
  void on_inode_loaded(int32_t result);

  SyncQueue& queue;
  DirectorySync* within = nullptr;
  SyncWaiters waiter;  // Holds at most one.
  size_t next_path = 0;
  SegmentPin pin;                // Set while a segment is being synced.
  std::optional<OpenFile> file;  // Set while a path is being synced.
  DiskWatch::Operation operation;
  DiskScheduler::Sync in_flight;
  Op op;

  // These concern a member of a group.
  std::optional<uint64_t> group_began_ns;
  uint64_t commit = 0;  // It is the number of a commit of BusyCommits, or 0.
  int32_t writeback_result = 0;
  bool is_shared = false;  // A SharedSync has made all its files durable.
  Timer hold_limit = Timer::bind<&FileSync::release_writes>(this);

  SyncPath cold;  // The task brings this path into memory, so that the shard can open it without the disk.
  bool inode_loaded = false;
  FileTask task = FileTask::bind<&FileSync::load_inode, &FileSync::on_inode_loaded>(this);
};

// What the logs of one shard share of a log directory. One fsync of it makes the names of many new logs durable.
struct DirectorySync {
  DirectorySync(SyncQueue& queue, std::string path);
  ~DirectorySync();
  void on_done(int32_t result);

  SyncQueue& queue;
  std::string path;
  const std::shared_ptr<DiskWatch> watch = std::make_shared<DiskWatch>();
  std::shared_ptr<const DiskHealth> health;  // The log directory sets it together with `shared`.
  std::unique_ptr<DurableMarks> marks;  // null when they cannot be written
  std::unique_ptr<Journal> journal;     // It is null until a synced topic is written, and if journals are off.
  FileFd directory = -1;
  bool running = false;
  SyncList covered;  // by the one in flight
  SyncList waiting;  // for the next one
  DiskWatch::Operation operation;
  Op op;

  // A buffered write may block until this time (append_workers.h).
  uint64_t congested_until_ns = 0;
  SyncList wanted;      // These logs wait for a FileSync.
  SyncList bulk;        // These do too, but only for large requests. The two lists take turns.
  bool bulk_is_next = false;
  SyncWaiters waiters;  // They go before the logs.
  IntrusiveList<FileSync> ready;  // Their group has been written back. They come next.
  size_t file_syncs = 0;          // This many have started.

  CommitMeter meter;
  const std::unique_ptr<BusyCommits> busy;
  std::vector<std::unique_ptr<GroupWriteback>> groups;

  std::shared_ptr<SharedSync> shared;  // The log directory sets it before the first log uses this object.
  std::unique_ptr<CutBarrier> cuts;  // It is null until a log is truncated.

  IntrusiveList<ResumePoints, ResumePointsTag> resume_points;  // Only the first one is saving its point.

  // These are null until they are needed.
  std::shared_ptr<DiskScheduler> disk;
  std::unique_ptr<Writeback> writeback;
  std::unique_ptr<Writeback> catch_up;
  std::array<std::unique_ptr<WriteGate>, 2> gates;  // The index is a WriteClass.
  uint64_t awaited_write_ns = 0;  // A client last had to wait for the sync of a write at this time.
};

class SyncQueue {
 public:
  // A sync in flight holds a descriptor, so a low `max_open_files` lowers the number that run in parallel.
  SyncQueue(Loop& loop, LookupFiles& files, StorageCounters& counters, size_t max_open_files);
  ~SyncQueue();

  // Returns whether all batches that still need an entry or a sync are from large requests.
  static bool is_bulk(const Log::Parts& log);

  // Returns whether the sync covers records that a client waits for, unlike that of a checkpoint or a catch-up.
  static bool is_awaited(const SyncPlan& sync);
  // Returns whether the log's queued batches have to wait for its sync, whose end marks it as dirty.
  static bool holds_writes(const Log::Parts& log);
  // Ends that wait for all logs.
  void release_writes();

  // What logs in this data directory share. Opened when first asked for, kept open: the kernel reports
  // write-back errors since then.
  Result<DirectorySync*> directory(const std::string& path);
  // Returns null unless directory() has opened it, so it never waits for the disk.
  const DirectorySync* find(const std::string& path) const {
    for (const auto& known : directories_) {
      if (known->path == path) return known.get();
    }
    return nullptr;
  }

  // Call before the first append. Without it, every log is synced directly.
  void use_journals(JournalOptions options) { journal_options_ = options; }
  // Call before the first append. Without it, the shard shares its journals with no other.
  void share_journals(std::shared_ptr<const JournalGroups> groups, Shard& shard);
  const JournalGroups* journal_groups() const { return journal_groups_.get(); }
  // Returns whether the log is new or has rolled, so that a sync of its active segment is not enough.
  static bool has_new_files(Log::Parts& log);

  // Asks for syncs of `log` until `offset` is covered; start() begins them.
  void want(Log::Parts& log, int64_t offset);
  // Asks for a sync of `paths`, which belong to the log directory `within`; start() begins it.
  void want(DirectorySync& within, std::vector<SyncPath> paths, SyncWaiter& waiter);
  // Asks that everything written to `log` becomes durable, through the journal or a sync; start() begins that.
  void want_durable(Log::Parts& log);
  // Asks for the sync of the segment that has just been closed. Unless a client waits, it may follow the writeback.
  void want_after_roll(Log::Parts& log);
  // Offers the journal the batches that have just been written, which end at the log's written end.
  void note_written(Log::Parts& log, std::span<const iovec> batches, uint64_t bytes);
  // Call when a failed write has been cut from the active segment. Only a sync makes that cut durable.
  static void note_cut(Log::Parts& log);
  // Returns whether no live journal entry refers to offsets below `end_offset`. Until then, call it repeatedly.
  bool may_change_below(Log::Parts& log, int64_t end_offset);
  // Returns whether the last checkpoint of a closed journal has left entries of the log in it.
  static bool keeps_entries(const Log::Parts& log);
  // Empties and removes the journals, for a shutdown. idle() returns true when that is done.
  void close_journals();
  // Call before the shard is torn down. The journals keep their entries, as they would after a crash.
  void abandon_journals();
  void start();
  // These two serve an operation that has made many logs durable. The first one queues a log, and the second one
  // notifies the observers within the work budget. An observer may destroy any log.
  void note_durable(Log::Parts& log);
  void report_durable();
  // Counts a SharedSync for the metrics.
  void note_shared_sync(uint64_t took_ns);
  // No sync is in flight, and none waits for one.
  bool idle() const;
  // The log is being destroyed.
  void forget(Log::Parts& log);
  // Returns what is not durable of the log, apart from the records in its segments. The caller must sync these paths.
  std::vector<SyncPath> take_unsynced_paths(Log::Parts& log);

 private:
  friend class BusyCommits;
  friend class GroupWriteback;
  friend class Writeback;
  friend struct FileSync;
  friend struct DirectorySync;

  FileSync& take_sync(DirectorySync& within);
  void release_sync(FileSync& sync);
  void pace_writes(Log::Parts& log);
  void pursue_goal(Log::Parts& log);
  [[nodiscard]] bool is_occupied(const DirectorySync& within, uint64_t limits = 1) const;
  bool start_next(DirectorySync& within);
  size_t start_group(DirectorySync& within, SyncList& logs, uint64_t commit = 0);
  static bool is_due(Log::Parts& log);
  FileSync& plan(Log::Parts& log);
  static bool note_synced(Log::Parts& log, const LogPosition& covers, bool new_files);
  void begin(FileSync& sync);
  void step(FileSync& sync);
  // These three return whether they have started an operation.
  bool load_if_cold(FileSync& sync, const SyncPath& path);
  Result<bool> sync_next_segment(FileSync& sync);
  Result<bool> sync_next_path(FileSync& sync);
  void postpone(FileSync& sync);
  void on_retry_due();
  void end(FileSync& sync, int32_t result);
  void write_marks(Log::Parts& log);
  void start_directory_sync(DirectorySync& directory);
  static void advance(Log::Parts& log, const LogPosition& covers);
  [[nodiscard]] bool end_sync(Log::Parts& log, int32_t result);
  void finish(Log::Parts& log, int32_t result);
  void finish_writeback(Log::Parts& log, int32_t result);
  bool busy() const;

  Loop& loop_;
  Io& io_;
  DirectoryWork& jobs_;
  UnsyncedFiles& unsynced_;
  StorageCounters& counters_;
  size_t max_open_files_;
  JournalOptions journal_options_;
  std::shared_ptr<const JournalGroups> journal_groups_;
  Shard* shard_ = nullptr;
  bool starting_ = false;  // start() is on the stack.
  IntrusiveList<Log::Parts, DurableTag> unreported_;
  DeferredWork more_reports_ = DeferredWork::bind<&SyncQueue::report_durable>(this);
  SyncList postponed_;
  SyncWaiters postponed_waiters_;
  Timer retry_;
  std::vector<std::unique_ptr<DirectorySync>> directories_;
  std::vector<std::unique_ptr<FileSync>> idle_file_syncs_;
  std::vector<std::unique_ptr<FileSync>> running_file_syncs_;
};

}  // namespace pelton::storage
