#include "broker/coordinator/group/group_statuses.h"

#include "broker/coordinator/classic/classic_group.h"
#include "broker/coordinator/consumer/group.h"

namespace pelton::broker::group {

std::span<const GroupStatus> all_group_statuses() {
  using ConsumerState = consumer_group::GroupState;
  static const GroupStatus statuses[] = {
      {GroupType::kClassic, to_string(GroupState::kEmpty)},
      {GroupType::kClassic, to_string(GroupState::kPreparingRebalance)},
      {GroupType::kClassic, to_string(GroupState::kCompletingRebalance)},
      {GroupType::kClassic, to_string(GroupState::kStable)},
      {GroupType::kConsumer, name_of(ConsumerState::kEmpty)},
      {GroupType::kConsumer, name_of(ConsumerState::kAssigning)},
      {GroupType::kConsumer, name_of(ConsumerState::kReconciling)},
      {GroupType::kConsumer, name_of(ConsumerState::kStable)},
  };
  return statuses;
}

}  // namespace pelton::broker::group
