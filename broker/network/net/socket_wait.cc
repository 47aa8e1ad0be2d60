#include "broker/network/net/socket_wait.h"

#include <linux/tcp.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// The kernel counts this time in its ticks, of which the longest is 10 ms.
uint64_t last_arrival_ns(Loop& loop, SocketFd socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  const bool known = ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0;
  return time_between(known ? ns_of_ms(info.tcpi_last_data_recv) : 0, loop.io().now_ns());
}

}  // namespace

void note_late_receive(Loop& loop, SocketFd socket) {
  const uint64_t arrived_ns = last_arrival_ns(loop, socket);
  if (arrived_ns + (2 * StallMonitor::kStallNs) < loop.now_ns()) loop.monitor().note_arrival(arrived_ns);
}

uint64_t stalled_in_socket_ns(Loop& loop, SocketFd socket) {
  // The requests of one receive share the system call.
  thread_local struct {
    SocketFd socket = -1;
    uint64_t iteration_ns = 0;
    uint64_t stalled_ns = 0;
  } last;
  if (last.socket != socket || last.iteration_ns != loop.now_ns()) {
    last = {socket, loop.now_ns(), loop.monitor().stalled_between(last_arrival_ns(loop, socket), loop.now_ns())};
  }
  return last.stalled_ns;
}

}  // namespace pelton::broker
