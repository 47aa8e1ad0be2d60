// Queries the kernel's queues of a TCP socket, as described in tcp(7).
#pragma once

#include <linux/sockios.h>
#include <sys/ioctl.h>

#include "reactor/core/io.h"

namespace pelton::broker {

// Returns the number of bytes that were written to the socket and that the peer has not acknowledged.
inline int unacknowledged_bytes(SocketFd socket) {
  int bytes = 0;
  return ::ioctl(socket, SIOCOUTQ, &bytes) == 0 ? bytes : 0;
}

// Returns true if the receive queue is known to be empty.
inline bool has_nothing_to_read(SocketFd socket) {
  int bytes = 0;
  return ::ioctl(socket, SIOCINQ, &bytes) == 0 && bytes == 0;
}

}  // namespace pelton::broker
