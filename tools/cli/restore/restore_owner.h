// Decides whether a restored or stopped node may become the owner of its object store (docs/design/restore.md).
#pragma once

#include <string>

#include "storage/remote/owner_record.h"
#include "tools/cli/restore/restore_plan.h"

namespace pelton::cli::logs {

// Both functions return the content of storage::kStoreClaimFile.

// Fails if the original writes to the store during a bounded wait.
Outcome<storage::OwnerRecord> await_silence(RestoreBucket& bucket, const std::string& backup_id,
                                            const RestorePlan& plan, const broker::BrokerConfig& config);
// The result lets a node replace any present owner.
Outcome<storage::OwnerRecord> force_claim(RestoreBucket& bucket);

}  // namespace pelton::cli::logs
