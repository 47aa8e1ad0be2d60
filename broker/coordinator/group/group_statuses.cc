#include "broker/coordinator/group/group_statuses.h"

#include <vector>

#include "broker/coordinator/classic/classic_group.h"
#include "broker/coordinator/consumer/group.h"
#include "broker/coordinator/share_group/group.h"
#include "broker/coordinator/streams/streams_groups.h"

namespace pelton::broker::group {
namespace {

std::vector<GroupStatus> collect_statuses() {
  using ConsumerState = consumer_group::GroupState;
  std::vector<GroupStatus> statuses = {
      {GroupType::kClassic, to_string(GroupState::kEmpty)},
      {GroupType::kClassic, to_string(GroupState::kPreparingRebalance)},
      {GroupType::kClassic, to_string(GroupState::kCompletingRebalance)},
      {GroupType::kClassic, to_string(GroupState::kStable)},
      {GroupType::kConsumer, name_of(ConsumerState::kEmpty)},
      {GroupType::kConsumer, name_of(ConsumerState::kAssigning)},
      {GroupType::kConsumer, name_of(ConsumerState::kReconciling)},
      {GroupType::kConsumer, name_of(ConsumerState::kStable)},
  };
  for (std::string_view state : share_group::all_states()) statuses.push_back({GroupType::kShare, state});
  for (std::string_view state : streams_group::all_states()) statuses.push_back({GroupType::kStreams, state});
  return statuses;
}

}  // namespace

std::span<const GroupStatus> all_group_statuses() {
  static const std::vector<GroupStatus> statuses = collect_statuses();
  return statuses;
}

}  // namespace pelton::broker::group
