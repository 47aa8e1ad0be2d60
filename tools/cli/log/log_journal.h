// Works out what a replay of the commit journal adds to a partition's segments (docs/design/journal.md).
#pragma once

#include <cstdint>
#include <span>

#include "storage/journal/journal_restore.h"
#include "tools/cli/log/log_plan.h"

namespace pelton::cli::logs {

// Fills SegmentPlan::journal, and returns the offset that the log must reach, or 0. Like the broker's replay, it never
// replaces a valid batch. Unlike that replay, it also places the entries that follow damaged or missing records.
Outcome<int64_t> overlay_journal(PartitionPlan& plan, std::span<const storage::JournaledBatches> entries);

}  // namespace pelton::cli::logs
