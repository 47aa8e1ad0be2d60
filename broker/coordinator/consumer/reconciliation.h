// Incremental reconciliation: the next assignment of one member on its way to its target.
//
// A member first releases the partitions that are not in its target, and keeps its epoch meanwhile. Then it moves to
// the target epoch and receives each partition of its target as soon as no other member owns it.
#pragma once

#include <optional>
#include <span>

#include "broker/coordinator/consumer/group.h"
#include "broker/core/metadata/snapshot.h"
#include "proto/messages/consumer_group_heartbeat.h"

namespace pelton::broker::consumer_group {

// The partitions that a member reports as owned, in any order. No value means that the request does not report them.
using ReportedPartitions = std::optional<std::span<proto::ConsumerGroupHeartbeatRequest::TopicPartitions>>;

inline bool is_reconciled(const Member& member) {
  return member.current.state == MemberState::kStable && member.current.epoch == member.group.target_epoch();
}

// Returns true if the member reports its partitions and all of them are in `topics`.
bool reports_only(const ReportedPartitions& owned, const OwnedTopics& topics);

// Returns nothing if the member's assignment stays as it is. With `subscription_changed`, the member releases the
// topics that it no longer subscribes to without waiting for the next target.
std::optional<CurrentAssignment> next_assignment(const Member& member, const CatalogSnapshot& catalog,
                                                 const ReportedPartitions& owned, bool subscription_changed);

}  // namespace pelton::broker::consumer_group
