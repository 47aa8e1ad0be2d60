// LogReloader brings offline partitions back without a restart: those whose log could not be loaded, and those whose
// files were removed while the broker ran. In a cluster it also handles a log whose write has failed, but never one
// whose sync may have failed.
//
// A worker thread first checks whether the partition's files have changed. A load is tried when they have changed and
// then stayed the same for a second, which avoids a directory that is still being copied. Without a change, the pause
// between loads is a large multiple of the time that the last one took. The load runs on a worker too (log_load.h).
//
// A shard's PartitionSet has one for each log directory. It handles one partition at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/replica/partition/partition.h"
#include "reactor/core/timer_wheel.h"
#include "storage/dir/load_error.h"
#include "storage/dir/log_load.h"
#include "storage/dir/partition_repair.h"

namespace pelton::broker {

struct BrokerShard;

class LogReloader {
 public:
  LogReloader(BrokerShard& here, std::function<void(Partition&)> announce);
  LogReloader(const LogReloader&) = delete;
  LogReloader& operator=(const LogReloader&) = delete;
  // Waits for the task in flight.
  ~LogReloader();

  // Logs why the partition could not be loaded, which took `took_ns`, and watches it.
  void add_unloaded(Partition& partition, storage::LoadError error, storage::PartitionFingerprint files,
                    uint64_t took_ns);
  // Watches a partition that has just gone offline.
  void add(Partition& partition);
  // Watches a replica whose write or sync has just failed.
  void add_failed(Partition& partition);
  // Watches a replica whose directory is missing. That is logged only if no other replica refills it at once.
  void add_missing(Partition& partition);
  // Returns whether the last load has found the partition's files damaged or missing.
  [[nodiscard]] bool is_damaged(const Partition& partition) const;
  // Returns whether a damaged partition had no directory at the last inspection.
  [[nodiscard]] bool is_missing(const Partition& partition) const;
  // Stops watching a partition that is being retired. The partition must live until uses() returns false.
  void forget(const Partition& partition);
  // Returns whether a worker is using the files of this partition.
  [[nodiscard]] bool uses(const Partition& partition) const { return partition_ == &partition; }
  [[nodiscard]] bool busy() const { return busy_; }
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
    std::string reason;    // The reason that was logged last.
    bool planned = false;  // The broker itself has changed the files, so the first load need not wait for them.
  };

  void enqueue(Entry entry);
  void start_timer(uint64_t pause_ns);
  void on_due();
  int32_t inspect(FileSystem& files);
  void on_inspected(int32_t result);
  int32_t load(FileSystem& files);
  void on_loaded(int32_t result);
  bool is_wanted() const;
  void note_failure(Entry& entry, const Partition& partition, storage::LoadError error, uint64_t took_ns);
  void give_up(Partition& partition, SysError error);
  void finish(bool again);

  BrokerShard& here_;
  std::function<void(Partition&)> announce_;
  RepeatedNotice online_;
  std::multimap<uint64_t, Entry> queue_;  // By due time. An entry is dropped unless its partition is watched.
  std::map<ReplicaKey, bool> watched_;    // The value is the result of is_damaged().
  // A write or sync of these logs has failed. An Entry cannot record that, because it may outlive its log.
  std::set<ReplicaKey> disk_failed_;
  std::set<ReplicaKey> missing_;
  bool busy_ = false;
  bool stopped_ = false;

  // These members describe the attempt in progress. The worker never touches the partition or its log.
  Entry current_;
  Partition* partition_ = nullptr;  // It is null after stop().
  std::unique_ptr<storage::LogLoad::Workspace> workspace_;
  std::unique_ptr<storage::LogLoad> load_;
  std::string directory_;
  bool stable_ = false;
  bool exists_ = false;
  uint64_t took_ns_ = 0;

  Timer timer_ = Timer::bind<&LogReloader::on_due>(this);
  FileTask inspect_ = FileTask::bind<&LogReloader::inspect, &LogReloader::on_inspected>(this);
  FileTask load_task_ = FileTask::bind<&LogReloader::load, &LogReloader::on_loaded>(this);
};

}  // namespace pelton::broker
