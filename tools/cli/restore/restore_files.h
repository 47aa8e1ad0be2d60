// Writes the log directories of a restored node.
#pragma once

#include "tools/cli/restore/restore_plan.h"

namespace pelton::cli::logs {

// Fails unless every log directory is empty or missing.
Outcome<> check_directories_are_empty(const broker::BrokerConfig& config);

// The result is durable when this succeeds. After a failure, a broker refuses the directories that it has written to.
Outcome<> write_restored_node(const RestorePlan& plan, const broker::BrokerConfig& config);

}  // namespace pelton::cli::logs
