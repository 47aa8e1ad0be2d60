// DirectoryChoice selects the log directories of one shard's new replicas.
//
// With several directories, it also checks every second whether this shard's work on one of them is overdue.
//
// It also remembers the directory that a request has named for a replica that does not exist yet, until the broker
// creates the replica or restarts, for up to 100,000 partitions.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "reactor/core/timer_wheel.h"
#include "storage/dir/log_dirs.h"
#include "storage/log/write/disk_congestion.h"

namespace pelton::broker {

struct BrokerShard;

// A disk counts as hung if an operation takes this long. One that is only busy keeps its share of the new partitions.
inline constexpr uint64_t kHungAfterNs = 3'000'000'000;

// Returns null unless a directory with this id is online and takes partitions.
storage::LogDir* find_online_directory(const storage::LogDirs& directories, Uuid id);
// Like find_online_directory(), but it also recognizes a directory by its withdrawn_id().
storage::LogDir* find_named_directory(const storage::LogDirs& directories, Uuid assigned);
bool has_offline_directory(const storage::LogDirs& directories);
// Returns whether the catalog places a replica of the partition on this broker.
bool has_local_replica(const BrokerConfig& config, const PartitionInfo& info);

class DirectoryChoice {
 public:
  static constexpr size_t kMaxPreferences = 100'000;

  explicit DirectoryChoice(BrokerShard& here);

  // Records where AlterReplicaLogDirs wants a replica that does not exist yet.
  void prefer(const storage::TopicPartition& id, storage::LogDir& directory);
  // Returns the preferred directory, or the assigned one, or in a cluster the one with the fewest logs of this shard.
  // Returns null if there is none.
  storage::LogDir* choose(const storage::TopicPartition& id, Uuid assigned);
  // Records that a directory, which may be null, has gained (1) or lost (-1) a log.
  void count(const storage::LogDir* directory, int change);

  // The log's directory counts as hung until the log has no queued work.
  void note_overdue_creation(const storage::Log& log);
  // Returns whether a write, a sync or the creation of a log is overdue in the directory, on any shard.
  [[nodiscard]] bool hangs(const storage::LogDir& directory) const;

 private:
  struct Disk {
    int logs = 0;
    const storage::DiskCongestion* congestion = nullptr;  // It is null until the shard has had a log there.
    std::string overdue_path;
    std::atomic<bool> hung{false};  // Other shards read it.
  };

  [[nodiscard]] size_t index_of(const storage::LogDir* directory) const;
  void check_disks();

  BrokerShard& here_;
  std::vector<Disk> disks_;  // The order is that of LogDirs::places().
  std::map<std::string, storage::LogDir*> preferred_;
  Timer check_ = Timer::bind<&DirectoryChoice::check_disks>(this);
};

}  // namespace pelton::broker
