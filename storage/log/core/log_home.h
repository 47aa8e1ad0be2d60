// The interface through which a log uses the log directory that holds it. LogDir implements it.
//
// Every method may be called from any shard. The directory outlives its logs.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "reactor/base/result.h"
#include "reactor/base/uuid.h"
#include "reactor/core/file_system.h"
#include "storage/file/log_types.h"

namespace pelton::storage {

class DiskScheduler;
class JournalReplay;
class LogDir;
class TailReserve;
struct ShardStorage;

struct CheckpointLimits {
  int64_t recovery_point = 0;
  int64_t log_start_offset = 0;
  int64_t end_offset = 0;  // It limits the high watermark and the compacted offset.
};

class LogHome {
 public:
  // Creates the empty directory of a log whose files were deferred (log_creation.h). Returns EEXIST if something that
  // is not known to belong to an earlier topic has its name. That error does not indicate a disk failure.
  // The call blocks and may run on a worker thread. `unique` names the directory of an earlier topic that is set aside.
  virtual Status make_directory(FileSystem& files, const TopicPartition& id, Uuid topic_id, Uuid unique) = 0;
  // Returns whether the disk is so full that no new log may be created on it.
  virtual bool short_of_space() const = 0;

  // Takes over paths that have to be synced before startup ends, or before the clean-shutdown marker is written.
  virtual void sync_later(std::vector<SyncPath> paths) = 0;

  // Lowers the checkpoint entries of the partition directory `name` in memory, before its log is truncated.
  virtual void lower_checkpoints(const std::string& name, const CheckpointLimits& limits) = 0;
  // Makes all lowered entries durable. The call blocks and runs on a worker thread. Only an error for which
  // is_transient() holds may be followed by another call.
  virtual Status sync_checkpoints() = 0;
  // Returns the directory as the layers above know it. A log only passes it on.
  virtual LogDir& log_dir() = 0;

  // It paces the background work. Log directories on the same file system share it, and it is never null.
  std::shared_ptr<DiskScheduler> scheduler;
  std::shared_ptr<TailReserve> tail_reserve;  // It is never null.
  // Startup sets this before it loads a log, if some journal entries could not be replayed.
  std::shared_ptr<JournalReplay> unfinished_replay;
  // Startup sets this if Apache Kafka may have compacted logs here. Its compaction leaves gaps between segments.
  bool inherited = false;

 protected:
  ~LogHome() = default;
};

}  // namespace pelton::storage
