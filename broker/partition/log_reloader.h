// LogReloader brings offline partitions back without a restart: those whose log could not be loaded, and those whose
// files were removed while the broker ran. It never handles a log whose write or sync has failed.
//
// Loading blocks the shard, so the disk thread first checks whether the partition's files have changed. A load is tried
// when they have changed and then stayed the same for a second, which avoids a directory that is still being copied.
// Without a change, the pause between loads is a large multiple of the time that the last one took. The disk thread
// syncs the loaded files before the partition serves them.
//
// It belongs to one shard's PartitionSet and handles one partition at a time. It outlives the disk thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "broker/common/notices.h"
#include "broker/partition/partition.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/workers/helper_threads.h"
#include "storage/dir/load_error.h"
#include "storage/dir/partition_repair.h"

namespace pelton::broker {

struct BrokerShard;

class LogReloader {
 public:
  LogReloader(BrokerShard& here, std::function<void(Partition&)> on_online);

  // Logs why the partition could not be loaded, which took `took_ns`, and watches it. It may wait for the disk.
  void add_unloaded(Partition& partition, storage::LoadError error, uint64_t took_ns);
  // Watches a partition that has just gone offline.
  void add(Partition& partition);
  // Drops the load in progress. Call it before a partition is destroyed.
  void forget(const Partition& partition);
  void stop();

  // Returns the reason, with advice, for a partition whose directory is gone although it held records.
  static std::string missing_directory(Partition& partition);

 private:
  struct Entry {
    Uuid topic_id;
    int32_t index = 0;
    storage::PartitionFingerprint seen;
    size_t tried_sources = 0;  // The fingerprint of the source files at the last load.
    uint64_t retry_at_ns = 0;  // From this time on, a load is tried even if no file has changed.
    uint64_t delay_ns = 0;
    std::string reason;  // The reason that was logged last.
  };

  void enqueue(Entry entry);
  void start_timer(uint64_t pause_ns);
  void on_due();
  void submit(HelperJob& job);
  void inspect(HelperContext& context);
  void on_inspected(Shard& shard);
  Result<std::unique_ptr<storage::Log>, storage::LoadError> load();
  void sync(HelperContext& context);
  void on_synced(Shard& shard);
  void note_failure(Entry& entry, const Partition& partition, storage::LoadError error, uint64_t took_ns);
  void give_up(Partition& partition, SysError error);
  void finish(bool again);

  BrokerShard& here_;
  std::function<void(Partition&)> on_online_;
  RepeatedNotice online_;
  std::multimap<uint64_t, Entry> queue_;  // By due time. It has at most one entry for each partition.
  bool busy_ = false;
  bool stopped_ = false;

  // These members describe the attempt in progress. The disk thread never touches the partition or the log.
  Entry current_;
  Partition* partition_ = nullptr;  // Null if the partition was deleted in the meantime.
  std::unique_ptr<storage::Log> loaded_;
  std::string directory_;
  std::string log_directory_;
  int64_t recovery_point_ = 0;
  bool stable_ = false;
  uint64_t took_ns_ = 0;
  Result<void, storage::PartitionSyncError> synced_;

  Timer timer_ = Timer::bind<&LogReloader::on_due>(this);
  HelperJob inspect_ = HelperJob::bind<&LogReloader::inspect, &LogReloader::on_inspected>(this);
  HelperJob sync_ = HelperJob::bind<&LogReloader::sync, &LogReloader::on_synced>(this);
};

}  // namespace pelton::broker
