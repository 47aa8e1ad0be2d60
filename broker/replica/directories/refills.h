// Refills holds the rule for when a replica of this shard may be emptied, and the steps that lead there
// (docs/design/replicas.md#refills). ElectionGuard owns it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/replica/directories/other_copies.h"
#include "broker/replica/directories/refill_budget.h"

namespace pelton::broker {

class Refills {
 public:
  struct Step {
    bool pending = false;        // The call has to be repeated, even if nothing changes.
    bool decides = false;        // No other rule may assign the replica now. The partition may have been destroyed.
    std::optional<Uuid> assign;  // This id has to be sent for the replica.
  };

  Refills(BrokerShard& here, OtherCopies& others);

  // Takes the next step toward emptying the replica, or cancels the earlier ones if the rule no longer holds.
  Step advance(Partition& partition, const PartitionInfo& info);
  // Returns whether a late fetch of a replaced copy could claim records that this copy lacks.
  [[nodiscard]] bool is_behind_replaced_copy(Partition& partition) const;
  // Call it when an unverified copy has rejoined the ISR.
  void finish(Partition& partition);

 private:
  [[nodiscard]] Refill reason_for(Partition& partition, const PartitionInfo& info) const;
  bool is_dispensable(Partition& partition, const PartitionInfo& info);
  Step fence_and_discard(Partition& partition, const PartitionInfo& info, Refill reason,
                         storage::LogRemoval::Files files);
  void resume_fetching(Partition& partition);

  BrokerShard& here_;
  OtherCopies& others_;
  RefillBudget budget_;
  std::map<ReplicaKey, int64_t> replaced_;  // The replaced copies have fetched at no higher offset than this.
  RepeatedNotice started_;
  RepeatedNotice postponed_;
};

}  // namespace pelton::broker
