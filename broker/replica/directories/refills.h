// Refills holds the rule for when a replica of this shard may be emptied, and the steps that lead there
// (docs/design/replicas.md#refills). ElectionGuard owns it.
#pragma once

#include <optional>
#include <set>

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

  Refills(BrokerShard& here, PeerShard& peers);

  // Takes the next step toward emptying the replica, or cancels the earlier ones if the rule no longer holds.
  Step advance(Partition& partition, const PartitionInfo& info);
  // Returns whether a leader may still receive a fetch of the copy that this one has replaced.
  [[nodiscard]] bool may_have_late_fetch(const ReplicaKey& key) const { return replaced_.contains(key); }
  // Call it when an unverified copy has rejoined the ISR.
  void finish(Partition& partition);
  void stop() { others_.stop(); }

 private:
  [[nodiscard]] Refill reason_for(Partition& partition, const PartitionInfo& info) const;
  bool is_dispensable(Partition& partition, const PartitionInfo& info);
  Step fence_and_discard(Partition& partition, const PartitionInfo& info, Refill reason,
                         storage::LogRemoval::Files files);
  void resume_fetching(Partition& partition);

  BrokerShard& here_;
  OtherCopies others_;
  RefillBudget budget_;
  std::set<ReplicaKey> replaced_;
  RepeatedNotice started_;
  RepeatedNotice postponed_;
};

}  // namespace pelton::broker
