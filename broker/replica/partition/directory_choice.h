// DirectoryChoice selects the log directories of one shard's new replicas.
//
// It also remembers the directory that a request has named for a replica that does not exist yet, until the broker
// creates the replica or restarts, for up to 100,000 partitions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "storage/dir/log_dirs.h"

namespace pelton::broker {

struct BrokerShard;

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

  // Returns whether the directory's disk has stopped, and others could be used instead.
  [[nodiscard]] bool hangs(const storage::LogDir& directory) const;

 private:
  [[nodiscard]] size_t index_of(const storage::LogDir* directory) const;

  BrokerShard& here_;
  std::vector<int> logs_;  // The order is that of LogDirs::places().
  std::map<std::string, storage::LogDir*> preferred_;
};

}  // namespace pelton::broker
