// Keeps a request behind the Produce requests of its connection whose batches are still with the worker pool.
//
// Responses leave in request order, so this wait never outlasts the one that the response would have anyway.
#pragma once

#include "broker/core/request/request.h"

namespace pelton::broker {

class ProduceOrder;

// Runs `next` on the origin shard when the earlier batches have been sent to their shards, and before later ones are.
// That is usually inside this call.
void continue_after_produce(ProduceOrder& order, Request& request, Request::Continue next);

}  // namespace pelton::broker
