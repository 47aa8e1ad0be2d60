// FileUsers records which logs of a shard are being compacted or moved to another log directory.
//
// A move and a compaction of one log wait for each other. The removal of a log's files waits for a compaction step and
// for the switch that ends a move. The shard's PartitionSet owns the object.
#pragma once

#include <set>

#include "broker/core/metadata/replica_key.h"
#include "reactor/base/invariant.h"

namespace pelton::broker {

class Partition;

class FileUsers {
 public:
  [[nodiscard]] bool is_compacting(ReplicaKey key) const { return compacting_.contains(key); }
  void begin_compaction(ReplicaKey key) {
    expect_invariant(!is_moving(key), "no compaction begins during a move");
    compacting_.insert(key);
  }
  // Each call must match an earlier begin_compaction().
  void end_compaction(ReplicaKey key) { compacting_.erase(compacting_.find(key)); }

  // During a step, a worker thread uses the paths of the partition's log.
  [[nodiscard]] bool in_compaction_step(const Partition* partition) const { return in_step_.contains(partition); }
  void begin_compaction_step(const Partition* partition) { in_step_.insert(partition); }
  void end_compaction_step(const Partition* partition) { in_step_.erase(partition); }

  [[nodiscard]] bool is_moving(ReplicaKey key) const { return moving_.contains(key); }
  void begin_move(ReplicaKey key) {
    expect_invariant(!is_compacting(key), "no move begins during a compaction");
    moving_.insert(key);
  }
  void end_move(ReplicaKey key) { moving_.erase(key); }

  // At most one log of a shard switches to its copy at a time.
  [[nodiscard]] bool is_switching(const Partition* partition) const { return switching_ == partition; }
  void begin_switch(const Partition* partition) { switching_ = partition; }
  void end_switch() { switching_ = nullptr; }

 private:
  std::multiset<ReplicaKey> compacting_;  // There is at most one for each log directory.
  std::set<const Partition*> in_step_;
  std::set<ReplicaKey> moving_;
  const Partition* switching_ = nullptr;
};

}  // namespace pelton::broker
