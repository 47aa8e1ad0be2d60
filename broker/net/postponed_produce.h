// Postpones the first Produce request of a connection while its producer_byte_rate is exceeded.
//
// Muting alone would give a client one free request for each reconnect. The connection starts no other request until
// the postponed one has completed, so the order of its batches is preserved.
#pragma once

#include "broker/request/request.h"

namespace pelton::broker {

// Returns true if the request must wait. `resume` then runs later on this shard, unless the client gives up or memory
// becomes short during a long wait. Request::quota must not be null.
bool postpone_produce(BrokerShard& here, Request& request, Request::Continue resume);

}  // namespace pelton::broker
