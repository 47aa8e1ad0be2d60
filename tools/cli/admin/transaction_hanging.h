// Finds hanging transactions: those that are open in a partition, and that no coordinator is going to end.
#pragma once

#include <vector>

#include "pelton/admin.h"
#include "tools/cli/base/command.h"

namespace pelton::cli {

using ActiveProducers = std::vector<client::ActiveProducer>;

// Returns the producers that have an open transaction in the partitions.
Expected<ActiveProducers> open_transactions(client::Admin& admin,
                                            const std::vector<client::TopicPartition>& partitions);

// Returns the transactions of `open` that hang. It fails if a coordinator is offline. A transaction also seems to hang
// if the user may not describe its transactional id.
Expected<ActiveProducers> hanging_among(client::Admin& admin, const ActiveProducers& open);

// Fails unless the producer's transactional id is visible, or the cluster has no authorizer that could hide it.
Error check_not_hidden(client::Admin& admin, int64_t producer_id);

}  // namespace pelton::cli
