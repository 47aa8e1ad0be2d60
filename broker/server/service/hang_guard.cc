#include "broker/server/service/hang_guard.h"

#include <algorithm>
#include <cstddef>

#include "reactor/base/log.h"

namespace pelton::broker {

std::chrono::microseconds HangGuard::interval() const {
  return std::clamp<std::chrono::microseconds>(session_() / 8, std::chrono::milliseconds(50), std::chrono::seconds(1));
}

void HangGuard::update(ShardId shard, std::chrono::microseconds stalled_for) {
  if (stalled_for >= session_()) {
    // Without a controller, no other broker takes over, and the other shards still serve their partitions.
    if (refuses_ || !has_controller_()) return;
    refuses_ = true;
    const size_t connections = sockets_.refuse();
    log_error(
        "Event loop of shard {} has been stalled for a whole broker.session.timeout.ms. The broker has ended its {} "
        "connections, so that clients look for other leaders, and refuses new ones until that shard runs. Check the "
        "disks",
        shard, connections);
  } else if (refuses_) {
    const Status admitted = sockets_.admit();
    refuses_ = !admitted;
    if (admitted) log_info("All shards run again, and the broker accepts connections");
    if (!std::exchange(failure_logged_, !admitted) && !admitted) {
      log_error("Cannot listen again after a stall: {}; retrying", to_string(admitted.error()));
    }
  }
}

}  // namespace pelton::broker
