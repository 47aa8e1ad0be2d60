// ClientSockets lists the listening and the accepted sockets of all shards, so that another thread can send the clients
// away while a shard hangs (docs/design/failover.md#a-shard-that-hangs).
//
// Any thread may use it. A shard removes a socket before it closes it, so a listed descriptor has never been reused.
#pragma once

#include <boost/unordered/unordered_flat_set.hpp>
#include <cstddef>
#include <mutex>

#include "reactor/base/result.h"
#include "reactor/core/io.h"

namespace pelton::broker {

class ClientSockets {
 public:
  explicit ClientSockets(int backlog) : backlog_(backlog) {}

  void add_listener(SocketFd socket);
  void add_connection(SocketFd socket);
  void remove(SocketFd socket);

  // Ends all connections, and refuses new ones until admit() succeeds. Returns the number of connections.
  size_t refuse();
  Status admit();

 private:
  const int backlog_;
  std::mutex mutex_;
  boost::unordered_flat_set<SocketFd> listeners_;
  boost::unordered_flat_set<SocketFd> connections_;
  bool refuses_ = false;
};

}  // namespace pelton::broker
