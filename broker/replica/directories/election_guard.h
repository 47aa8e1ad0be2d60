// ElectionGuard applies the election rules (broker/replica/rules/election_rules.h) to the replicas of one shard, and
// starts refills.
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
#include "broker/replica/rules/election_rules.h"

namespace pelton::broker {

class ElectionGuard {
 public:
  // `recheck` is called when the verdict on a replica may have changed.
  ElectionGuard(BrokerShard& here, PeerShard& peers, OtherCopies::Responded recheck);

  // An unopened log counts as offline. `move_target` is set if it is about to switch directories. The call may destroy
  // the partition, in order to refill it.
  ElectionVerdict judge(Partition& partition, const PartitionInfo& info, std::optional<Uuid> move_target);
  // Judges an assigned replica whose log has not been created.
  ElectionVerdict judge_uncreated(const ReplicaKey& key, const PartitionInfo& info);
  void forget_uncreated(const ReplicaKey& key) { uncreated_since_ns_.erase(key); }
  [[nodiscard]] const Refills& refills() const { return refills_; }
  RemovedReplicas& removed() { return removed_; }
  // Returns whether the controller could elect this broker without an unclean election if its directory were online.
  [[nodiscard]] bool is_candidate(const PartitionInfo& info) const;
  // Call it at shutdown, before the clean-shutdown marker is written.
  void stop();

 private:
  // `home` is the log directory of the replica's copy, if it has one.
  [[nodiscard]] ReplicaStanding standing_of(const PartitionInfo& info, const storage::LogDir* home) const;
  ElectionVerdict judge_offline(Partition& partition, const PartitionInfo& info, const ReplicaStanding& standing);
  void advance_trust(Partition& partition, const ReplicaStanding& standing);
  ElectionVerdict judge_unverified(Partition& partition, const ReplicaStanding& standing);
  ElectionVerdict judge_working(Partition& partition, const PartitionInfo& info, const ReplicaStanding& standing,
                                std::optional<Uuid> move_target);
  HandoverStep advance_handover(Partition& leader, const PartitionInfo& info);
  std::optional<bool> is_spare(Partition& partition, const PartitionInfo& info);

  BrokerShard& here_;
  PeerShard& peers_;
  ReplicaHealth health_;
  Adoptions adoptions_;
  std::map<ReplicaKey, uint64_t> uncreated_since_ns_;
  OtherCopies others_;
  Refills refills_;
  RemovedReplicas removed_;
  RepeatedNotice unverified_;
  RepeatedNotice unanswered_;
};

}  // namespace pelton::broker
