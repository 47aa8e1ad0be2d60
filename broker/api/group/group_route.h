// Takes the requests about one group to its coordinator, and keeps them within the work budget of that shard.
//
// Requests of 2 KiB or more, and the heartbeats of consumer, share and streams groups, join the queue of their group
// when the budget is spent or other work is deferred. The JoinGroup and SyncGroup responses of a rebalance are deferred
// under the same condition.
#pragma once

#include <cstddef>
#include <string_view>

#include "broker/core/request/request.h"

namespace pelton::broker::group {

// Runs `next` on the shard that coordinates the group. Returns false if no shard does (kNotCoordinator).
//
// The request waits while its group is busy (group_tasks.h), and an expensive request also waits for the work budget.
// The requests of one group keep their order. A request is expensive if it is large, or if `cost` says so.
bool go_to_coordinator(BrokerShard& here, Request& request, std::string_view group_id, Request::Continue next,
                       size_t cost = 0);

// The end of a rebalance responds to all members at once. Returns true if this response must become deferred work.
bool must_defer_response(const Request& request);
// Call it before each such response. The send follows at the end of the iteration, where the budget cannot time it.
void charge_for_send(const Request& request);

}  // namespace pelton::broker::group
