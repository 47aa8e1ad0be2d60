#include "broker/network/net/client_sockets.h"

#include <sys/socket.h>

#include <tuple>

#include "reactor/linux/posix_sockets.h"

namespace pelton::broker {

void ClientSockets::add_listener(SocketFd socket) {
  const std::lock_guard guard(mutex_);
  listeners_.insert(socket);
  if (refuses_) posix::pause_listening(socket);
}

// A shard may have accepted the connection just before its listener was paused.
void ClientSockets::add_connection(SocketFd socket) {
  const std::lock_guard guard(mutex_);
  connections_.insert(socket);
  if (refuses_) std::ignore = ::shutdown(socket, SHUT_RDWR);
}

void ClientSockets::remove(SocketFd socket) {
  const std::lock_guard guard(mutex_);
  if (connections_.erase(socket) == 0) listeners_.erase(socket);
}

// The listeners come first, because a client reconnects as soon as its connection ends.
size_t ClientSockets::refuse() {
  const std::lock_guard guard(mutex_);
  refuses_ = true;
  for (const SocketFd listener : listeners_) posix::pause_listening(listener);
  for (const SocketFd connection : connections_) std::ignore = ::shutdown(connection, SHUT_RDWR);
  return connections_.size();
}

Status ClientSockets::admit() {
  const std::lock_guard guard(mutex_);
  refuses_ = false;
  Status outcome;
  for (const SocketFd listener : listeners_) {
    if (const Status resumed = posix::resume_listening(listener, backlog_); !resumed) outcome = resumed;
  }
  return outcome;
}

}  // namespace pelton::broker
