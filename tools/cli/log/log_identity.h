// Finds out which topic a partition's directory belongs to, and whether the directory exists.
#pragma once

#include "tools/cli/log/log_directory.h"
#include "tools/cli/log/log_plan.h"

namespace pelton::cli::logs {

// Sets `plan.topic_id` and adds findings. Returns whether the broker would load the directory, after a repair if
// needed.
Outcome<bool> check_identity(const LogDirectory& directory, PartitionPlan& plan);

}  // namespace pelton::cli::logs
