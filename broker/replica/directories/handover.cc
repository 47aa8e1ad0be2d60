#include "broker/replica/directories/handover.h"

#include <algorithm>
#include <cstdint>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/directories/other_copies.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/recovery/copy_report.h"
#include "reactor/base/log.h"

namespace pelton::broker {

proto::ErrorCode request_handover(BrokerShard& here, Partition& partition) {
  using enum proto::ErrorCode;
  if (!partition.is_replicated()) return kEligibleLeadersNotAvailable;
  IsrState* state = partition.replica()->isr_state();
  const PartitionInfo* info = metadata_of(here, partition);
  if (state == nullptr || info == nullptr || info->leader != here.config.node_id) return kNotLeaderOrFollower;
  const auto can_lead = [&](int32_t id) { return is_successor(here, *info, id); };
  if (std::ranges::none_of(state->isr(), can_lead)) return kEligibleLeadersNotAvailable;
  if (state->handover() == IsrState::Handover::kWithdraw) return kNone;
  log_info("{} hands its leadership over at an operator's request", partition.id().directory_name());
  partition.replica()->hand_over(IsrState::Handover::kWithdraw);
  return kNone;
}

}  // namespace pelton::broker
