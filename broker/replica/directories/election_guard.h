// ElectionGuard decides whether the controller may elect a replica of this shard, and starts refills.
//
// The controller elects only replicas whose directory is online, and removes the others from the ISR. A replica is
// therefore kept from leading by assigning it to an id that no broker registers (docs/design/replicas.md#assignments).
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/replica/directories/adoptions.h"
#include "broker/replica/directories/refills.h"
#include "broker/replica/directories/removed_replicas.h"
#include "broker/replica/directories/replica_health.h"

namespace pelton::broker {

class ElectionGuard {
 public:
  struct Verdict {
    bool electable = false;      // The replica belongs in its own directory.
    std::optional<Uuid> assign;  // Otherwise, this id has to be sent for it, if any.
    bool check_again = false;    // The verdict can change with time alone.
  };

  ElectionGuard(BrokerShard& here, PeerShard& peers);

  // An unopened log counts as offline. `move_target` is set if it is about to switch directories. The call may destroy
  // the partition, in order to refill it.
  Verdict judge(Partition& partition, const PartitionInfo& info, std::optional<Uuid> move_target);
  // Judges an assigned replica whose log has not been created.
  Verdict judge_uncreated(const ReplicaKey& key, const PartitionInfo& info);
  void forget_uncreated(const ReplicaKey& key) { uncreated_since_ns_.erase(key); }
  RemovedReplicas& removed() { return removed_; }
  // Returns whether the controller could elect this broker without an unclean election if its directory were online.
  [[nodiscard]] bool is_candidate(const PartitionInfo& info) const;
  // Call it at shutdown, before the clean-shutdown marker is written.
  void stop();

 private:
  Verdict judge_copy(Partition& partition, const PartitionInfo& info, std::optional<Uuid> move_target);
  Verdict judge_offline(Partition& partition, const PartitionInfo& info);
  Verdict judge_unverified(Partition& partition, const PartitionInfo& info);
  bool advance_handover(Partition& leader, const PartitionInfo& info);
  bool awaits_reload(Partition& partition, const PartitionInfo& info);
  std::optional<bool> is_spare(Partition& partition, const PartitionInfo& info);
  bool report_leaderless(Partition& partition, const PartitionInfo& info);
  Verdict withdraw(Uuid id, const PartitionInfo& info) const;
  bool verify(Partition& partition, const PartitionInfo& info);

  [[nodiscard]] bool is_electable(const PartitionInfo& info) const;
  [[nodiscard]] bool vouches_for(const PartitionInfo& info, const storage::LogDir* home) const;
  [[nodiscard]] bool is_in_isr(const PartitionInfo& info) const;
  [[nodiscard]] bool follows(const PartitionInfo& info) const;
  [[nodiscard]] bool can_take_over(const PartitionInfo& info, int32_t broker) const;
  [[nodiscard]] bool has_successor(const PartitionInfo& info) const;

  BrokerShard& here_;
  ReplicaHealth health_;
  Adoptions adoptions_;
  std::map<ReplicaKey, uint64_t> uncreated_since_ns_;
  OtherCopies others_;
  Refills refills_;
  RemovedReplicas removed_;
  RepeatedNotice unverified_;
};

}  // namespace pelton::broker
