// Writes the log directories of a restored node.
#pragma once

#include <optional>

#include "tools/cli/restore/restore_plan.h"

namespace pelton::cli::logs {

// Fails unless every log directory is empty or missing.
Outcome<> check_directories_are_empty(const broker::BrokerConfig& config);

// The result is durable when this succeeds. After a failure, a broker refuses the directories that it has written to.
// Without a claim, the node never changes the store.
Outcome<> write_restored_node(const RestorePlan& plan, const broker::BrokerConfig& config,
                              const std::optional<storage::OwnerRecord>& claim);

// Gives the claim to an existing node, which must be stopped, and ends its read-only state.
Outcome<> write_store_claim(const broker::BrokerConfig& config, const storage::OwnerRecord& claim);

}  // namespace pelton::cli::logs
