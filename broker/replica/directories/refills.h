// Refills applies the rule for when a replica may be emptied (broker/replica/rules/refill_rules.h) to the replicas of
// one shard. ElectionGuard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/replica/directories/other_copies.h"
#include "broker/replica/directories/refill_budget.h"
#include "broker/replica/rules/refill_rules.h"

namespace pelton::broker {

class Refills {
 public:
  Refills(BrokerShard& here, OtherCopies& others);

  // Takes the next step of the rule. If the result decides, the partition may have been destroyed.
  RefillStep advance(Partition& partition, const PartitionInfo& info, const ReplicaStanding& standing);
  // Returns the highest offset that a late fetch of a replaced copy can have, if such a copy has fetched.
  [[nodiscard]] std::optional<int64_t> replaced_end(const Partition& partition) const;
  // Returns whether it is still unknown if the replica's refill has room.
  [[nodiscard]] bool is_undecided(const ReplicaKey& key) const { return budget_.is_measuring(key); }
  // Call it when a partial copy counts as complete. Its old copy stays unless a leader has admitted it to the ISR.
  void finish(Partition& partition, bool has_rejoined);

 private:
  [[nodiscard]] RefillFacts facts_of(Partition& partition) const;
  // Schedules or postpones the time at which the replica leaves the ISR, and returns whether that time has come.
  bool advance_departure(Partition& partition, const PartitionInfo& info);
  // Returns false if the partition cannot be removed at present.
  bool discard(Partition& partition, int32_t leader, RefillReason reason, storage::LogRemoval::Files files);

  BrokerShard& here_;
  OtherCopies& others_;
  RefillBudget budget_;
  std::map<ReplicaKey, int64_t> replaced_;  // The replaced copies have fetched at no higher offset than this.
  RepeatedNotice started_;
  RepeatedNotice postponed_;
};

}  // namespace pelton::broker
