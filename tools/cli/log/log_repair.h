// Carries out repair plans. Every step leaves files from which a new check plans the remaining steps.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tools/cli/log/log_directory.h"
#include "tools/cli/log/log_plan.h"

namespace pelton::cli::logs {

using KeptOriginal = std::function<void(const std::string& path)>;

// Keeps the originals of all files that the plans change, replays the commit journals, and repairs the partitions. It
// calls `on_kept` for each original. The directory must have been opened for changes.
Outcome<> execute_repair(const LogDirectory& directory, const std::vector<PartitionPlan>& plans,
                         const KeptOriginal& on_kept);

}  // namespace pelton::cli::logs
