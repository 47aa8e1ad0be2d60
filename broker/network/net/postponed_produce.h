// Postpones a Produce request while a quota is exceeded for which its connection has not been muted.
//
// Muting alone would give a client one free request for each reconnect. The connection starts no other request until
// the postponed one has completed, so the order of its batches is preserved.
#pragma once

#include <cstdint>

#include "broker/core/request/request.h"

namespace pelton::broker {

struct Postponement {
  enum class Quota : uint8_t { kByteRate, kWorkerTime };

  Quota quota;
  int16_t acks;
  int32_t timeout_ms;
  Request::Continue resume;
  // It runs instead of `resume` if the wait would outlast the client's timeout, if memory is short during a long wait,
  // or if the client has left. It must fail the waiting batches with a retriable error. The response then carries the
  // rest of the wait as its throttle time, and the connection's next request is served.
  Request::Continue refuse;
};

// Returns true if the request must wait. One of the two continuations then runs later on this shard. Request::quota
// must not be null.
bool postpone_produce(BrokerShard& here, Request& request, const Postponement& postponement);

}  // namespace pelton::broker
