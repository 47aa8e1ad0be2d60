// Demotions hands the leadership of a damaged replica over without shrinking the ISR. It moves the replica to the end
// of the assignment and requests a preferred election (docs/design/healing.md#handovers).
//
// A former preferred leader gets its place back only when it is healed, because the controller would elect it again.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

#include "broker/core/common/notices.h"
#include "broker/core/metadata/replica_key.h"
#include "broker/core/metadata/snapshot.h"
#include "broker/network/peer/peer.h"
#include "proto/messages/error_code.h"

namespace pelton::broker {

class Partition;

class Demotions {
 public:
  Demotions(BrokerShard& here, PeerShard& peers);

  // Takes the next step, and has to be called again until another broker leads. Returns false if the handover has
  // failed or is no longer needed.
  bool demote(Partition& leader, const PartitionInfo& info);
  // Returns whether the order still has to be restored, so that the call must be repeated. The pointers are null if the
  // replica or its topic is gone.
  bool restore_if_healed(const ReplicaKey& key, Partition* partition, const PartitionInfo* info);

 private:
  using Order = std::vector<int32_t>;
  struct Entry {
    // These are the replicas without those that a reassignment is removing, before and after the change.
    Order original;
    Order demoted;
    uint64_t ended_ns = 0;  // The last request ended at this time.
    bool calling = false;
    bool refused = false;
    bool may_be_elected = false;  // An election has been requested in this handover.
  };

  [[nodiscard]] bool knows_order(const Entry& entry) const;
  Peer& controller();
  // The request is left empty unless the metadata still has the order `from` when it is sent.
  void reorder(const ReplicaKey& key, Entry& entry, const Order& from, const Order& to);
  void elect(const ReplicaKey& key, Entry& entry);
  // `command` and `options` tell an operator how to make the same request.
  void end_call(const ReplicaKey& key, std::string_view command, std::string_view options, proto::ErrorCode error);

  BrokerShard& here_;
  PeerShard& peers_;
  std::map<ReplicaKey, Entry> entries_;
  RepeatedNotice reordered_;
  RepeatedNotice failed_;
  std::optional<Peer> controller_;  // It is created at its first use.
};

}  // namespace pelton::broker
