// Acceptors: one shard's listening sockets, one for each listener that is open there.
//
// Owner: its shard's ConnectionSet, which gets what is accepted.
// Invariant: an acceptor that was closed stays until its accept has ended.
#pragma once

#include <cstdint>
#include <memory>
#include <string_view>
#include <vector>

#include "broker/core/config/broker_config.h"
#include "reactor/base/log.h"
#include "reactor/core/shard.h"

namespace pelton::broker {

class ConnectionSet;

// Tells the times apart that listeners were opened, on all shards alike: one that comes back under its name, on another
// port or with another protocol, is not the one that accepted a socket before.
enum class Opening : uint32_t {};

class Acceptors {
 public:
  Acceptors(Shard& shard, ConnectionSet& set);
  ~Acceptors();

  // On the first shard before the others. Returns the port in use, which the kernel picks when the listener's is 0.
  Result<uint16_t> open(const ListenerConfig& listener, Opening opening, int backlog);
  // Accepts from now on, also on those that are opened later.
  void start();
  // nullptr: it is not open here.
  const ListenerConfig* find(Opening opening) const;
  // Its port is free on return, as far as this shard has held it.
  void close(std::string_view name);
  void close_all();

 private:
  struct Acceptor;

  Shard& shard_;
  ConnectionSet& set_;
  std::vector<std::unique_ptr<Acceptor>> acceptors_;
  LogLimiter errors_;
  bool started_ = false;
};

}  // namespace pelton::broker
