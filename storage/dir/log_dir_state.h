// LogDir::State: what an open data directory holds. For storage/ only; see log_dir.h for owners.
#pragma once

#include <atomic>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "storage/dir/log_dir.h"
#include "storage/format/meta_properties.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

// Of a partition, in the table of durable offsets.
std::string mark_name(Uuid topic_id, int32_t partition);

struct LogClaims;

// Returns what has to be durable before the loaded log is served. That is nothing if it was closed cleanly and loading
// has changed no file. The files that every recovery writes again can wait for the next roll or the shutdown.
std::vector<SyncPath> paths_to_settle(Log::Parts& log, const LogClaims& load);

struct LogDir::State {
  State(Io& io_, const LogDirOptions& options_) : io(io_), files(io_.files()), options(options_) {}
  ~State() {
    if (lock >= 0) files.close(lock);
    if (directory_lock >= 0) files.close(directory_lock);
  }

  std::string path(std::string_view name) const { return options.path + "/" + std::string(name); }

  Result<void, std::string> open();
  // The directory is sound, but not for this broker.
  Result<void, std::string> refuse(std::string why) {
    refused = true;
    return std::unexpected(std::move(why));
  }
  Result<void, std::string> take_lock();
  void scan(const std::vector<DirectoryEntry>& entries);
  // Returns the topic id of a partition directory if it is known without reading a file, or else zero.
  Uuid presumed_topic_id(const TopicPartition& id, bool has_marker) const;
  Result<void, std::string> load_properties();
  Result<void, std::string> format();
  Status write_first_properties(const std::string& path);
  void read_marker();
  Status remove_marker();
  Result<void, std::string> read_checkpoints();
  Result<void, std::string> read_marks(const std::vector<DirectoryEntry>& entries);
  void read_last_clean_shutdown();
  // Its file, when this shard has none yet.
  void open_marks(DirectorySync& sync);
  // Returns whether the old marks show more of a partition than its checkpoint does, and no new file has its mark.
  bool needs_old_marks();
  // Call it before the sync of the log directory that makes a lower offset durable.
  void drop_kept_marks();
  // For the next start, when no shard has marks yet.
  void note_failed_sync();
  // Returns whether the file is damaged. `effect` tells the operator what the loss of an entry means.
  template <class Set>
  Result<bool, std::string> read_checkpoint(const char* name, std::string_view effect, Set set);
  // These two need checkpoints_mutex. note_gone() is for an entry that has left `checkpoints`.
  void note_gone(const PartitionCheckpoint& line) {
    stale_lines.insert(line.id);
    if (line.log_start_offset > 0) note_stale_start(line.id);
  }
  void note_stale_start(const TopicPartition& id) { stale_starts[id] = last_stale_version = ++starts_version; }

  // The following methods take checkpoints_mutex themselves, and never hold it for long.
  // Visits a copy of each entry in order. An entry that changes meanwhile may be seen before or after its change.
  void for_each_checkpoint(const std::function<void(const PartitionCheckpoint&)>& visit);
  // The caller holds saving_mutex.
  Status write_checkpoints();
  // Call it before a partition of that name is created.
  Status forget_earlier(const TopicPartition& id);
  std::string format_log_starts();
  // It blocks until the file is durable.
  Status save_log_starts();
  void note_starts_in_file(uint64_t version);

  void take_out(const TopicPartition& id);
  Status clear_unfinished(const std::string& partition);
  Status set_earlier_aside(const TopicPartition& id, Uuid topic_id, Uuid unique);

  Io& io;
  FileSystem& files;
  LogDirOptions options;
  MetaProperties properties;
  std::shared_ptr<SharedSync> shared_sync;
  const std::shared_ptr<DiskHealth> health = std::make_shared<DiskHealth>();
  FileFd lock = -1;
  FileFd directory_lock = -1;
  std::vector<std::string> extended;  // directories in which open() made one
  bool clean = false;
  std::set<std::string> left_offline;  // partitions that the last clean stop did not vouch for, by directory name
  std::optional<int64_t> last_clean_shutdown_ms;  // After a crash, this is the modification time of kLastCleanShutdown.
  bool presumed_topic_ids = false;                // Some partition.metadata files have not been read.
  std::atomic<bool> recovery_unfinished{false};   // The shutdown has left logs that a crash may have damaged.
  std::atomic<bool> has_incomplete_replica{false};
  bool refused = false;
  std::atomic<bool> offline{false};
  std::atomic<bool> short_of_space{false};
  // Something was changed, or read that may be in the page cache only: LogDir::settle() has work.
  std::atomic<bool> unsettled{false};
  std::vector<FoundPartition> partitions;
  std::vector<std::string> leftovers;                    // paths of directories whose deletion had begun
  std::vector<std::string> futures;                      // These are the names of the -future directories.
  std::vector<std::string> strays;                       // These are the names of the -stray directories.
  std::unordered_map<std::string, Uuid> topic_ids;       // of `partitions`, by directory name
  std::unordered_map<std::string, SysError> unreadable;  // those of which the disk does not tell the id

  // What earlier runs noted: the directory's files, and the offsets by "<topic id>-<partition>".
  std::vector<std::string> old_marks;
  std::unordered_map<std::string, int64_t> durable_offsets;
  int32_t first_new_marks = 0;  // The files of this run are numbered from here up to next_marks.
  std::atomic<int32_t> next_marks{0};
  bool sync_failed = false;  // in an earlier run

  // It keeps entries from being lowered between the steps of sync_checkpoints(), and is taken before the other mutexes.
  std::mutex lowering_mutex;
  // Taken first, by who calls save_checkpoints(). It may be held for seconds, which those that only tell or ask of a
  // line must not wait for.
  std::mutex saving_mutex;
  // Held while the checkpoint of log starts is replaced. It is taken before checkpoints_mutex.
  std::mutex starts_file_mutex;
  // It guards all that follows. Every shard takes it, so it is held for at most kCheckpointsPerLock entries.
  //
  // A checkpoint file may thus include changes from different moments, which is harmless because its entries do not
  // depend on each other.
  std::mutex checkpoints_mutex;
  static constexpr size_t kCheckpointsPerLock = 128;
  struct Entry : PartitionCheckpoint {
    uint64_t noted_in_round = 0;  // note_log_start() was last called for the entry in this round.
  };
  std::map<TopicPartition, Entry> checkpoints;
  bool lines_unsaved = false;          // they were noted since the files were written
  uint64_t round = 1;                  // It counts the checkpoint rounds.
  size_t lines_in_round = 0;           // The entries that the periodic round in progress has passed.
  std::vector<std::string> kept_marks;  // These old files have outlived the startup, because the disk was full.
  std::set<std::string> offline_logs;  // of this run: the next clean stop does not vouch for them
  // These entries have left `checkpoints`, but may still be in the files that write_checkpoints() writes.
  std::set<TopicPartition> stale_lines;
  std::set<TopicPartition> leaving_lines;  // stale ones of the save that is under way
  // It rises with every change of a log start. Version 0 is what the file held at startup.
  uint64_t starts_version = 0;
  uint64_t starts_in_file = 0;  // The file has at least the changes up to this version.
  // These log starts were removed or lowered in the given versions, so an older file has wrong entries for them.
  std::map<TopicPartition, uint64_t> stale_starts;
  uint64_t last_stale_version = 0;
};

}  // namespace pelton::storage
