// Runs a Query: it carries the query from shard to shard, runs its steps as long work, and has a worker
// thread render the response.
#pragma once

#include <functional>
#include <memory>

#include "broker/monitoring/status/query.h"

namespace pelton::broker::status {

// Calls `done` on the shard `home` in a later iteration. If a shard has begun to shut down, the query does not visit
// it and the response is 503, so a query never reads a closed log.
void run_query(BrokerShard& home, std::unique_ptr<Query> query, std::move_only_function<void(JsonResponse)> done);

}  // namespace pelton::broker::status
