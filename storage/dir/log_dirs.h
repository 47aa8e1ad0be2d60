// LogDirs: the data directories of one broker (log.dirs, metadata.log.dir), as Apache Kafka uses several: each has all
// that a data directory has, a partition lies in one of them, and one has the metadata log. What the catalog says of a
// partition names its directory by id, so a directory that is not there is known by the partitions it is missed for.
//
// A directory whose disk fails, at the start or later, is offline and the others serve; without the one that has the
// metadata log there is no broker.
//
// Opened by the starting thread before the shards run; constant from then on, but for what LogDir itself allows.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/base/uuid.h"
#include "storage/dir/log_dir.h"

namespace pelton::storage {

struct LogDirSurvey;  // log_dir_survey.h

struct LogDirsOptions {
  std::vector<std::string> paths;  // of partitions
  std::string metadata_path;       // empty: the first of them
  int32_t node_id = 1;
  std::string cluster_id;          // as in LogDirOptions
  // If set, this sees all directories, the metadata log's first, before any file is changed. It may refuse them.
  std::function<Result<void, std::string>(std::span<LogDirSurvey>)> inspect;
  std::function<Uuid(const std::string& topic)> expected_topic_id = nullptr;  // See LogDirOptions.
  // A member of a cluster keeps no metadata log, and never invents a cluster id.
  bool cluster_member = false;
};

class LogDirs {
 public:
  struct Place {
    std::string path;
    std::unique_ptr<LogDir> directory;  // null: it could not be opened
    bool for_partitions = true;         // false: it has the metadata log alone
    std::string withheld;               // If this is set, it says why the directory is not opened.
    bool online() const { return directory != nullptr && !directory->offline(); }
    bool serves_partitions() const { return for_partitions && online(); }
  };

  // Opens, and formats where nothing is, each of them. The error is one sentence for the user; a directory whose disk
  // is broken is none, unless it is that of the metadata log.
  static Result<std::unique_ptr<LogDirs>, std::string> open(Io& io, LogDirsOptions options);

  const std::vector<Place>& places() const { return places_; }
  // The one that has the metadata log. In a cluster it is the first one that was opened, and it may go offline.
  LogDir& metadata() const { return *metadata_; }
  const std::string& cluster_id() const { return metadata_->cluster_id(); }
  // Those that are online, the metadata log's first.
  std::vector<LogDir*> online() const;
  // Ids of those that are online and take partitions, in the order of log.dirs.
  std::vector<Uuid> ids() const;
  // Returns the scheduler of the log directories on this file system, or null if it has none.
  std::shared_ptr<DiskScheduler> scheduler_of(uint64_t device) const;
  // Where new partitions may lie is a choice.
  bool several() const { return places_.size() > 1; }

  // Where the start has found what partitions, by the names of their directories; not what was made since.
  struct Holder {
    LogDir* directory;
    Uuid topic_id;
  };
  std::unordered_map<std::string, Holder> holders() const;
  // The directory that the catalog names. It names none (zero, or one of Kafka's reserved ids) for partitions of old
  // metadata versions: those lie in the first. Null: it is not there.
  LogDir* assigned(Uuid directory) const;
  // The same for a partition that is made now: without the first directory it lies in another. Null: none is there.
  LogDir* for_new(Uuid directory) const;
  // The same for one that the start has found nowhere. Null also when the catalog names no directory and one of them is
  // not there: it may lie in that.
  LogDir* for_missing(Uuid directory) const;
  // Stands for a log in a directory that is not there.
  static std::unique_ptr<Log> lost_log(ShardStorage& storage, LogObserver& observer, const TopicPartition& id,
                                       Uuid topic_id, const LogConfig& config);

  // As for one directory, each line in its own.
  void note_checkpoints(const std::vector<PartitionCheckpoint>& all) const;
  // Returns the first error, though the others are written.
  Status save_checkpoints() const;
  // An error too when a directory has gone offline: its next start recovers.
  Status mark_clean_shutdown(int64_t broker_epoch = -1) const;

 private:
  LogDirs() = default;
  // Sets options.cluster_id if a directory has one.
  Result<void, std::string> survey(FileSystem& files, LogDirsOptions& options, const std::string& metadata_path);
  Result<void, std::string> open_metadata(Io& io, const LogDirsOptions& options, const std::string& path);
  Result<void, std::string> open_others(Io& io, const LogDirsOptions& options);
  Result<void, std::string> check_partitions() const;

  std::vector<Place> places_;  // in the order of log.dirs
  LogDir* metadata_ = nullptr;
};

}  // namespace pelton::storage
