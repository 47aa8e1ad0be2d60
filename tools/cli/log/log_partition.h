// Checks one partition of a stopped log directory and plans its repair. It changes no file.
#pragma once

#include <string>

#include "tools/cli/log/log_directory.h"
#include "tools/cli/log/log_plan.h"

namespace pelton::cli::logs {

// Fails if a file cannot be read. Damage is not a failure, but a finding of the plan.
Outcome<PartitionPlan> check_partition(const LogDirectory& directory, const std::string& name);

}  // namespace pelton::cli::logs
