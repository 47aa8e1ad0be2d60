// PartitionFactory builds one partition with its log. It decides whether that log is loaded, created or offline, and
// whether a replica's copy is the one that the metadata refers to (docs/design/replicas.md#lost-records).
//
// It belongs to one shard's PartitionSet.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "broker/core/metadata/replica_key.h"
#include "broker/replica/partition/directory_choice.h"
#include "broker/replica/partition/log_loaders.h"
#include "broker/replica/partition/partition.h"
#include "storage/dir/future_logs.h"

namespace pelton::broker {

class PartitionFactory {
 public:
  enum class Origin : uint8_t {
    kFound,     // Startup has found the log.
    kNotFound,  // The first catalog of a single node has the partition, but startup has not found its log.
    kLost,      // In a cluster, the replica is missing although it may have held records.
    kNew,
  };
  struct Place {
    Origin origin = Origin::kNew;
    storage::LogDir* home = nullptr;  // It is null if the log's directory is unavailable.
  };

  PartitionFactory(BrokerShard& here, WatchTurns& watch_turns, ReplicaShard& replicas, DirectoryChoice& choice,
                   LogLoaders& loaders)
      : here_(here), watch_turns_(watch_turns), replicas_(replicas), choice_(choice), loaders_(loaders) {}

  // Startup calls scan(), which blocks, and then locate() for each partition of the first catalog.
  void scan();
  Place locate(const TopicInfo& topic, const PartitionInfo& info);
  // Hands over the unfinished copies that scan() has found, including those of other shards.
  std::vector<storage::FutureLog> take_future_logs() { return std::exchange(future_logs_, {}); }

  // The errors of these two may pass. After any other failure, the partition is offline with its directory.
  Result<std::unique_ptr<Partition>, std::string> build(const TopicInfo& topic, const PartitionInfo& info,
                                                        const Place& place, storage::MakeFiles when);
  Result<void, std::string> on_creation_failed(Partition& partition, const storage::LogConfig& config,
                                               storage::LogDir& home, SysError error);

  // The next log of this replica is an unverified copy.
  void note_discarded(const ReplicaKey& key) { discarded_.insert(key); }

 private:
  [[nodiscard]] bool was_moving(Uuid topic_id, int32_t index) const;
  [[nodiscard]] bool is_verified(const TopicInfo& topic, const PartitionInfo& info, Origin origin,
                                 const storage::LogDir* home) const;
  Place place_missing(const TopicInfo& topic, const PartitionInfo& info);
  Result<void, std::string> attach_log(Partition& partition, const storage::LogConfig& config, Origin origin,
                                       storage::LogDir* home, storage::MakeFiles when);
  static int64_t held_before(const storage::LogDir& home, const storage::TopicPartition& id, Uuid topic_id,
                             Origin origin);
  // Returns a log that represents one that cannot be opened.
  std::unique_ptr<storage::Log> offline(Partition& partition, const storage::LogConfig& config, storage::LogDir* home);

  BrokerShard& here_;
  WatchTurns& watch_turns_;
  ReplicaShard& replicas_;
  DirectoryChoice& choice_;
  LogLoaders& loaders_;
  std::vector<storage::LogDir*> scanned_;
  bool few_logs_ = false;  // Startup found so few logs that it opens those that were closed cleanly.
  std::vector<storage::FutureLog> future_logs_;
  std::set<ReplicaKey> discarded_;
};

}  // namespace pelton::broker
