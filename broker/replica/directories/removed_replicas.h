// RemovedReplicas decides about the files of the replicas that a reassignment has taken from one shard, which are set
// aside first (docs/design/replicas.md#removed-replicas).
//
// It has no timer. DirectoryAssigner repeats check() for the replicas that it holds.
//
// The ISR is queried every 2 s, with up to 1,000 partitions per request. An undecided directory has the inverted topic
// id in its name, so a restart continues the queries. A kept one gets a random name.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/lifetime.h"
#include "broker/replica/directories/other_copies.h"
#include "broker/replica/partition/replica_listener.h"
#include "storage/dir/log_dir.h"

namespace pelton::broker {

class RemovedReplicas final : private ReplicaListener {
 public:
  RemovedReplicas(BrokerShard& here, OtherCopies& others);

  // Takes over the files about which an earlier process has not decided, and returns their keys.
  std::vector<ReplicaKey> resume();
  [[nodiscard]] bool holds(const ReplicaKey& key) const { return entries_.contains(key); }
  // Returns whether the call has to be repeated. `info` is null if the topic is gone.
  bool check(const ReplicaKey& key, const PartitionInfo* info);

 private:
  enum class Fate : uint8_t { kUndecided, kDelete, kKeep };
  struct Entry {
    storage::TopicPartition id;
    int64_t delete_delay_ms = 0;
    uint64_t bytes = 0;
    bool had_gap = false;
    // Since this time, the only remaining replica has been incomplete.
    std::optional<uint64_t> irreplaceable_ns;
    std::optional<uint64_t> undecided_ns;  // The wait for the other replicas began at this time.
    bool reported = false;                 // The wait for the other replicas has been logged.
  };

  void on_replica_removed(Partition& partition) override;

  Fate decide(const ReplicaKey& key, Entry& entry, const PartitionInfo& info);
  void report_wait(Entry& entry, const PartitionInfo& info);
  void keep(storage::LogDir& home, const ReplicaKey& key, const Entry& entry);

  BrokerShard& here_;
  OtherCopies& others_;
  std::map<ReplicaKey, Entry> entries_;
  RepeatedNotice waiting_;
  RepeatedNotice kept_;
  Lifetime lifetime_;
};

}  // namespace pelton::broker
