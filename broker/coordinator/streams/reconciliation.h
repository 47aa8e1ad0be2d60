// Moves a member of a streams group towards its target. Only this step grants tasks, and it checks their current
// holders, so a task never has two active members or two members in one process, even if a target is outdated.
#pragma once

#include <optional>

#include "broker/coordinator/streams/group.h"

namespace pelton::broker::streams_group {

// The tasks that a heartbeat reports as owned. A heartbeat may omit them.
using ReportedTasks = std::optional<Tasks>;

// Returns the member's next assignment, or no value if it has to stay as it is.
std::optional<CurrentAssignment> next_assignment(const Member& member, const ReportedTasks& owned);

}  // namespace pelton::broker::streams_group
