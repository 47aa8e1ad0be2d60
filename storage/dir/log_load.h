// LogLoad loads one log without blocking its shard.
//
// The partition first has a placeholder: an unopened log, or the offline log that is to be replaced. A worker thread
// recovers the files into a log of its own, which belongs to a private Workspace, and syncs what it has read or
// repaired. The shard then builds the real log from the result, without reading a file.
//
// After a crash, a log is not scanned if the files show that it has not changed since a clean shutdown: it ends exactly
// at its durable offset, it has the producer snapshot that closing writes there, and neither its directory nor any file
// is as new as the marker of that shutdown, which is kept as kLastCleanShutdown.
//
// The shard creates and destroys the object. Between those two it may belong to one worker at a time.
#pragma once

#include <cerrno>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/dir/load_error.h"
#include "storage/dir/log_dir.h"
#include "storage/dir/partition_repair.h"
#include "storage/journal/journal_restore.h"
#include "storage/log/core/shard_storage.h"

namespace pelton::storage {

class LogLoad {
 public:
  // Holds the caches that loading needs, so that a worker shares none with the shard. Its loop never runs, and only the
  // thread-safe parts of `io` are used: the file system and the clocks.
  class Workspace {
   public:
    explicit Workspace(Io& io) : loop_(io), storage_(loop_, kMaxOpenFiles) {}

   private:
    friend class LogLoad;
    static constexpr size_t kMaxOpenFiles = 2;

    Loop loop_;
    ShardStorage storage_;
  };

  // --- Placeholders, on the shard ---

  // Returns whether the startup found a directory for this partition in `home`.
  static bool is_found(const LogDir& home, const TopicPartition& id);
  // Returns an unopened log, which carries the partition's checkpoint entries and durable mark. Returns null if the
  // caller should use LogDir::load_log instead. `few_logs` says that opening all closed logs takes little time.
  static std::unique_ptr<Log> defer(LogDir& home, ShardStorage& storage, LogObserver& observer,
                                    const TopicPartition& id, Uuid topic_id, const LogConfig& config, bool few_logs);
  // Writes the marks of all placeholders that share a log directory with `unopened`. Call it after the last defer().
  static void write_marks(Log& unopened);
  // Returns whether the previous shutdown does not vouch for this partition.
  static bool needs_recovery(const LogDir& home, const TopicPartition& id);
  // Turns an unopened log into an offline one, because its load has failed.
  static void take_offline(Log& unopened, const TopicPartition& id);
  // Records at shutdown that the log was never opened. If it needs recovery, the next startup will know.
  static void leave_unopened(Log& unopened, const TopicPartition& id);

  // --- One load ---

  // `old` is unopened, offline or failed. It must have a home, and the object keeps no reference to it.
  LogLoad(const Log& old, TopicPartition id, const LogConfig& config, int32_t max_leader_epoch = INT32_MAX);
  LogLoad(const LogLoad&) = delete;
  LogLoad& operator=(const LogLoad&) = delete;
  ~LogLoad();

  // These two block, and run on a worker in this order. Calling read() for several logs before the first sync() lets
  // them share a commit of the file system's journal.
  void read(Workspace& workspace, uint64_t max_scan_bytes = UINT64_MAX);
  void sync(FileSystem& files);

  // Returns whether the recovery would have read more than `max_scan_bytes`, and so has not begun. The caller then
  // starts another load instead of calling finish().
  [[nodiscard]] bool too_long() const { return !loaded_ && error_.cause.code == E2BIG; }
  // Returns the log that replaces `old`, and moves the durable mark to it. It runs on the shard.
  Result<std::unique_ptr<Log>, LoadError> finish(Log& old);
  // Returns whether recovery was skipped because the log had not changed.
  [[nodiscard]] bool was_unchanged() const { return unchanged_; }
  // After an error, this describes the files that the load left behind.
  [[nodiscard]] PartitionFingerprint fingerprint() const { return fingerprint_; }

 private:
  struct Loaded;

  Result<void, LoadError> try_read(ShardStorage& scratch);
  Result<std::unique_ptr<Log::Parts>, LoadError> load_parts(ShardStorage& scratch, bool clean);
  [[nodiscard]] bool looks_unchanged(FileSystem& files) const;
  void keep(Log::Parts& parts);
  void fail(FileSystem& files, LoadError error);

  LogDir& home_;
  TopicPartition id_;
  std::string directory_;
  Uuid topic_id_;
  LogConfig config_;
  int32_t max_leader_epoch_;
  std::shared_ptr<ProducerBudget> producer_budget_;
  bool first_load_;  // It is false if the log has been open or offline in this process.
  bool was_served_;
  bool closed_cleanly_;
  int64_t recovery_point_;
  int64_t log_start_offset_;
  int64_t idle_offset_;
  int64_t durable_offset_;
  int64_t required_offset_;  // The log must reach this offset.
  std::optional<JournaledBatches> tail_;

  uint64_t max_scan_bytes_ = UINT64_MAX;
  bool unchanged_ = false;
  LoadFindings findings_;
  std::vector<std::string> leftovers_;
  std::vector<SyncPath> to_sync_;
  std::unique_ptr<Loaded> loaded_;  // It is null after an error.
  LoadError error_;
  PartitionFingerprint fingerprint_;
};

}  // namespace pelton::storage
