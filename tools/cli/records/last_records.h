// Finds where the last records of a topic start. Subtracting from the end offsets is not enough, because transaction
// markers and compaction leave offsets without a record.
#pragma once

#include <cstddef>

#include "pelton/consumer.h"
#include "tools/cli/records/stall_guard.h"

namespace pelton::cli {

// Returns start offsets from which `count` records remain in all, or fewer if the partitions have no more. Timestamps
// decide between partitions. It reads records with the consumer, and leaves it without an assignment.
client::Expected<client::Consumer::Offsets> find_last_records(client::Consumer& consumer, StallGuard& guard,
                                                              size_t count, const client::Consumer::Offsets& beginnings,
                                                              const client::Consumer::Offsets& ends);

}  // namespace pelton::cli
