// Finds out how long a stall has kept a request in its socket (docs/design/monitoring.md#slow-requests).
//
// The kernel's answer costs a system call, so it is only asked after a stall, or after a sleep that is longer than
// pelton.slow.request.ms.
#pragma once

#include <cstdint>

#include "reactor/core/io.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

// Call it when a receive has completed. Data that has waited for a sleeping loop shows a stall.
void note_late_receive(Loop& loop, SocketFd socket);
// Returns a lower bound, because the kernel knows only when the socket's last segment arrived.
uint64_t stalled_in_socket_ns(Loop& loop, SocketFd socket);

}  // namespace pelton::broker
