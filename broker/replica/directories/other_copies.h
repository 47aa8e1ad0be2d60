// What the other replicas of a partition can do without this broker's copy.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "broker/replica/recovery/copy_queries.h"

namespace pelton::broker {

// Returns whether `broker` is another broker, in the ISR, and electable.
bool is_successor(const BrokerShard& here, const PartitionInfo& info, int32_t broker);
// Returns min.insync.replicas, capped by the number of replicas.
size_t min_isr_of(const BrokerShard& here, const Partition& partition, const PartitionInfo& info);
// Returns whether the successors alone meet the minimum ISR.
bool can_spare(const BrokerShard& here, const Partition& partition, const PartitionInfo& info);

// OtherCopies queries the successors of one shard's replicas, and keeps their reports for a few seconds.
class OtherCopies {
 public:
  OtherCopies(BrokerShard& here, PeerShard& peers) : here_(here), queries_(here, peers) {}

  // Returns how many successors respond and know of no gap or damage, or nothing if the call has to be repeated.
  std::optional<size_t> count_intact(Partition& partition, const PartitionInfo& info);
  void stop() { queries_.stop(); }

 private:
  struct Reports {
    std::vector<int32_t> intact;
    uint64_t expires_ns = 0;
    // These belong to the latest queries.
    std::vector<int32_t> collected;
    size_t pending = 0;
    uint64_t refresh_ns = 0;
  };

  void refresh(Reports& reports, Partition& partition, const PartitionInfo& info);
  void expire();

  BrokerShard& here_;
  std::map<ReplicaKey, Reports> reports_;
  CopyQueries queries_;
  Timer expiry_ = Timer::bind<&OtherCopies::expire>(this);
};

}  // namespace pelton::broker
