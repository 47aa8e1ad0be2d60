// LogDir: one data directory in Apache Kafka's layout (meta.properties, .lock, checkpoints,
// .kafka_cleanshutdown, <topic>-<partition>/). A broker may have several: log_dirs.h.
//
// Opened by the starting thread before the shards run. After that: create_log, load_log and delete_log
// are called by the partition's owner shard and touch only that partition's directory; the checkpoint
// and shutdown calls are made by the catalog's shard, but for those that say otherwise.
//
// What is on stable storage, and when:
// - meta.properties, before open() returns.
// - What a start reads and repairs, when settle() returns; nobody is answered before.
// - A new partition's names, with the first sync of its log (sync_queue.h), so before anything in it counts
//   as synced. Until then a power loss may take the directory; the next start makes it again, since the
//   catalog names it.
// - A deleted partition's checkpoint lines are gone before a partition of that name is made (forget()), unless they
//   are all zero.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/base/uuid.h"
#include "reactor/core/io.h"
#include "storage/dir/load_error.h"
#include "storage/file/disk_health.h"
#include "storage/log/core/log.h"
#include "storage/log/core/log_home.h"

namespace pelton::storage {

class LogDir;

struct FoundPartition {
  TopicPartition id;
  Uuid topic_id;  // from partition.metadata; zero when the file is missing or damaged
  bool unreadable = false;  // the disk does not tell what is in that file: load_log will refuse
};

// One line of the checkpoint files.
struct PartitionCheckpoint {
  TopicPartition id;
  int64_t recovery_point = 0;
  int64_t log_start_offset = 0;
  int64_t high_watermark = 0;
  Uuid topic_id = {};  // not in the files: whose partition it was when the line was made
  LogDir* home = nullptr;  // nor this: where the partition lies; null: in a directory that is not there
  int64_t clean_end = 0;  // how far the log is compacted
  int64_t caught_up_ms = 0;  // A compacted replica had every committed record at this time. It is 0 if unknown.
  int64_t idle_offset = 0;   // See ActiveProducers::idle_offset().
};

struct LogDirOptions {
  std::string path;
  int32_t node_id = 1;
  // Empty: taken from meta.properties, or made when the directory is formatted.
  std::string cluster_id;
  // If set, this returns the id that the catalog has for a topic, or zero. Where the durable marks confirm that id,
  // partition.metadata is not read until LogLoad opens the log.
  std::function<Uuid(const std::string& topic)> expected_topic_id = nullptr;
  // The clean-shutdown marker stays until remove_marker() is called.
  bool keep_marker = false;
};

// Why a directory cannot be used.
struct LogDirFault {
  std::string text;      // one sentence for the user: path, what is wrong, what to do
  bool of_disk = false;  // the disk, or what is on it, is broken; else the directory is another's, or in use
};

// When a new log gets its directory and files.
enum class MakeFiles : uint8_t {
  kNow,
  kOnRequest,  // The caller follows with Log::create_files().
  kLater,  // log_creation.h; now all the same when something lies in their place
};

class LogDir final : public LogHome {
 public:
  // Takes the lock, formats an empty directory, checks meta.properties against the options.
  static Result<std::unique_ptr<LogDir>, LogDirFault> open(Io& io, const LogDirOptions& options);
  ~LogDir();

  const std::string& path() const;
  const std::string& cluster_id() const;
  int32_t node_id() const;
  Uuid directory_id() const;
  // The last stop was clean. The marker is removed by open: a crash from now on is unclean.
  bool clean_start() const;
  // That stop also left no partition offline or unrecovered.
  bool clean_start_of_every_log() const;
  // Durably removes the clean-shutdown marker that LogDirOptions::keep_marker has left. Call it before a log is loaded.
  Status remove_marker();
  // Durably gives the directory a new id, so that no assignment in a cluster's metadata names it. Startup only.
  Status renew_id();
  // Its disk has failed: nothing in it is read or written any more. Asked and told on any shard; true for the one
  // that says it first.
  bool offline() const;
  bool take_offline();
  void sync_later(std::vector<SyncPath> paths) override;
  [[nodiscard]] const DiskHealth& health() const;
  // Its disk reserve is released or incomplete, so only writes that free space are allowed. Any thread may call these.
  bool short_of_space() const override;
  void set_short_of_space(bool is_short);
  // The next startup recovers this partition even after a clean shutdown. Any shard may call it.
  void exclude_from_clean_shutdown(const TopicPartition& id);
  LogDir& log_dir() override { return *this; }
  void lower_checkpoints(const std::string& name, const CheckpointLimits& limits) override;
  Status sync_checkpoints() override;
  // Partition directories found (not -delete, -stray, -future).
  const std::vector<FoundPartition>& partitions() const;
  // Paths of the -delete directories found, for LogDeletion::delete_leftovers(); once.
  std::vector<std::string> take_leftovers();

  // Creates the directory and an empty log, without waiting for the disk (unless forget() was not called
  // for an earlier partition of that name, whose checkpoint lines are still there). EEXIST: there is something in its
  // place that is not known to be an earlier topic's; that says nothing of the disk.
  Result<std::unique_ptr<Log>> create_log(ShardStorage& storage, LogObserver& observer,
                                          const TopicPartition& id, Uuid topic_id,
                                          const LogConfig& config, MakeFiles when = MakeFiles::kNow);
  Status make_directory(FileSystem& files, const TopicPartition& id, Uuid topic_id, Uuid unique) override;
  // Opens an existing log. After an unclean stop: scans from the recovery point, truncates a torn tail,
  // rebuilds what is missing (indexes, producer state, leader epochs).
  // `replaced` is the offline log of a partition that is loaded while the broker runs. It overrides what the startup
  // found, and the caller syncs the files.
  Result<std::unique_ptr<Log>, LoadError> load_log(ShardStorage& storage, LogObserver& observer,
                                                   const TopicPartition& id, const LogConfig& config,
                                                   const Log* replaced = nullptr, int32_t max_leader_epoch = INT32_MAX);
  // Stands for a log that could not be loaded: it gives nothing and takes nothing, its files stay as they are,
  // and its checkpoint lines too.
  std::unique_ptr<Log> offline_log(ShardStorage& storage, LogObserver& observer, const TopicPartition& id,
                                   Uuid topic_id, const LogConfig& config);
  // Up to which offset the partition is known to have been on stable storage.
  int64_t durable_offset(Uuid topic_id, int32_t partition) const;
  // Sets unfinished_replay, which may be null, and takes over its durable marks. Call it before a log is loaded.
  void continue_replay(std::shared_ptr<JournalReplay> replay);
  // Every log is loaded: what earlier runs noted of them is not needed any more.
  void all_loaded();
  // Renames the directory to <name>.<32 hex>-delete; its files are unlinked off the shard after
  // file.delete.delay.ms and when no slice pins them. Destroys the log when that is safe. Without room for the new
  // name it gets that later, at the latest when a partition of the old one is made.
  void delete_log(ShardStorage& storage, std::unique_ptr<Log> log, const TopicPartition& id);

  // Renames a directory that belongs to no topic of the catalog to <name>.<32 hex>-stray, as Apache Kafka
  // does: nothing is deleted that the catalog did not delete. Takes it, and its checkpoint lines, out of
  // what was found; after an error too, and create_log() sees to what is still in its place. Start-up only.
  Status set_aside(const TopicPartition& id);
  // A directory without a sound partition.metadata and without records: what a power loss left of its
  // creation. Empties it and takes it out of what was found, so that it is made again. False: it is
  // something else. Start-up only.
  bool discard_unfinished(const FoundPartition& found);
  // Brings to stable storage what was changed, or read after an unclean stop, file by file. Start-up
  // only: after directories were set aside, and after every log was loaded.
  Status settle();

  // Checkpoint of a log that was read at open, for a partition that is not loaded (yet).
  std::optional<PartitionCheckpoint> checkpoint_of(const TopicPartition& id) const;
  // Replaces the entries at shutdown. Those of partitions that are not in `all` are dropped, unless their log start was
  // noted since the last round.
  void note_checkpoints(const std::vector<PartitionCheckpoint>& all);
  // Recovery points, high watermarks and how far logs are compacted go into their files, unless they are there since
  // they were noted. On any thread; it may wait for the disk.
  Status save_checkpoints();
  // A periodic checkpoint round passes its entries in batches. Entries of other directories are ignored, and
  // save_checkpoints() writes nothing unless an entry has changed.
  void update_checkpoints(const std::vector<PartitionCheckpoint>& batch);
  // Returns whether the directory has more entries than the round has passed, so that some may be stale.
  bool has_unconfirmed_checkpoints() const;
  // Checks a few entries from `from` on and drops the stale ones. Returns the next entry to check, if there is one.
  using IsStale = std::function<bool(const PartitionCheckpoint&)>;
  std::optional<TopicPartition> drop_stale_checkpoints(const TopicPartition& from, const IsStale& is_stale);
  void end_checkpoint_round();

  // The log start that clients are to be told of: it does not go back with older lines. The rest of the line
  // counts when there is none of this partition yet.
  void note_log_start(const PartitionCheckpoint& line);
  // The version rises with every change of a log start (log_start_checkpoint.h).
  uint64_t log_starts_version() const;
  // Returns the text of log-start-offset-checkpoint, with all changes so far. It visits every entry.
  std::string format_log_starts() const;
  // Renames `file`, which is synced and has the changes up to `version`, over the checkpoint. Returns false if a later
  // version is in place already.
  Result<bool> place_log_starts(const std::string& file, uint64_t version);
  // The partitions that have lines.
  std::vector<TopicPartition> in_checkpoints() const;
  // The partitions were deleted: their lines leave the checkpoints. On stable storage when the log starts are, and
  // checkpoint_paths() were synced after this.
  Status forget(const std::vector<TopicPartition>& deleted);
  // Returns the files that save_checkpoints() writes, and the directory that holds them.
  std::vector<SyncPath> checkpoint_paths() const;
  // Syncs the files that have changed and then writes .kafka_cleanshutdown. Call after every log is closed and the
  // checkpoints are written. The marker holds `broker_epoch` unless a log is excluded from the clean shutdown.
  Status mark_clean_shutdown(int64_t broker_epoch = -1);

  // The refills of all shards have reserved this many bytes here.
  std::atomic<int64_t> refill_bytes{0};

 private:
  friend class LogLoad;
  friend class LogMove;
  friend class LogRemoval;
  struct State;
  explicit LogDir(std::unique_ptr<State> state);
  Status sync_pending(bool shared);

  std::unique_ptr<State> state_;
  std::mutex pending_mutex_;  // Shards load and close their logs at the same time.
  std::vector<SyncPath> pending_;  // The paths given to sync_later().
};

}  // namespace pelton::storage
