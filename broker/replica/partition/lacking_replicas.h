// The replicas that lack records whose loss is not accepted, and the words for that (docs/design/healing.md#readers).
//
// All of this runs on the shard that owns the partitions, and applies to a single node too.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "broker/core/metadata/replica_key.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/partition/replica_listener.h"

namespace pelton::broker {

struct Lack {
  storage::OffsetRange span;  // It reaches from the start of the first range to the end of the last one.
  int64_t offsets = 0;        // The ranges have this many offsets in all.
};

// Returns the missing and damaged ranges of an open log, together with the partition's remote hole.
std::optional<Lack> lack_of(Partition& partition);
// Returns whether an open log has missing or damaged ranges, or keeps its readers waiting until it is repaired.
bool has_open_repair(Partition& partition);
// Returns the cause and the way out, in whole sentences without the last period. It requires has_open_repair().
std::string describe_lack(Partition& partition);
// Returns the quoted command that accepts the partition's loss.
std::string accept_loss_command(const Partition& partition);

// The partitions of one shard for which has_open_repair() holds. PartitionSet owns it.
class LackingReplicas final : public ReplicaListener {
 public:
  // Calls visit(Partition&) for each of them. The cost does not depend on the number of other partitions.
  template <class Visit>
  void for_each(const Visit& visit) const {
    for (const auto& [key, partition] : candidates_) {
      if (has_open_repair(*partition)) visit(*partition);
    }
  }

 private:
  void on_replica_added(Partition& partition) override { on_condition_changed(partition); }
  void on_log_opened(Partition& partition) override { on_condition_changed(partition); }
  void on_condition_changed(Partition& partition) override;
  void on_replica_removed(Partition& partition) override;

  // Retention, a truncation or the verifier may have removed the findings of some of these.
  std::map<ReplicaKey, Partition*> candidates_;
};

}  // namespace pelton::broker
