// The states of all group types, for the filters of ListGroups and the labels of metrics.
#pragma once

#include <span>

#include "broker/coordinator/group_type/group.h"

namespace pelton::broker::group {

// Returns every status that a group can have.
std::span<const GroupStatus> all_group_statuses();

}  // namespace pelton::broker::group
