// Replaces transaction markers that are lost in holes. Without its marker, a transaction would get the outcome of its
// producer's next one, which could show aborted records to consumers.
#pragma once

#include <string>
#include <vector>

#include "tools/cli/log/log_plan.h"

namespace pelton::cli::logs {

// Fills `plan.markers`, and adds a finding for each transaction that is open at a hole.
Outcome<> plan_markers(PartitionPlan& plan, const std::vector<std::string>& file_names);

}  // namespace pelton::cli::logs
