// Finds the requests that exceed pelton.slow.request.ms, logs them and adds them to their shard's history.
//
// Both functions run on the origin shard, when the response has left at `sent_ns` or will never be sent.
#pragma once

#include <cstdint>

#include "broker/core/request/request.h"
#include "reactor/base/duration.h"

namespace pelton::broker {

// Returns the time that counts against the threshold. It includes the throttle time, which the client has to wait
// after the response.
inline uint64_t counted_time_ns(const Request& request, uint64_t sent_ns) {
  const RequestTimes& times = request.times();
  return time_between(times.received + request.waits().intended_ns(), sent_ns) + times.unread_ns + times.stalled_ns +
         ns_of_ms(request.throttle_ms());
}

void report_slow_request(BrokerShard& home, const Request& request, uint64_t sent_ns);

}  // namespace pelton::broker
