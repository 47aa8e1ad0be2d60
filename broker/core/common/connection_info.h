// Describes a client connection. It may be read on any shard, because it changes only once: when SASL first
// authenticates the client, which is before any request leaves the connection's shard.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "reactor/core/io.h"

namespace pelton::broker {

struct TlsFacts;

struct ConnectionInfo {
  std::string listener;          // The name of the listener, such as "PLAINTEXT".
  bool controller = false;       // The listener serves the requests that admin tools send to a controller.
  int32_t first_broker_id = -1;  // It is at least 0 on a direct listener. See ListenerConfig.
  SocketAddress client;          // The address of the peer.
  SocketAddress dialled;         // The local address that the client connected to. It is advertised by default.
  std::string advertised_name;   // If it is not empty, it is advertised instead of the host of `dialled`.
  std::string principal = "User:ANONYMOUS";
  bool sasl = false;                    // The listener requires SASL.
  bool delegation_token = false;        // The client logged in with a delegation token that `principal` owns.
  std::string sasl_mechanism;           // It is empty until the client has authenticated.
  std::shared_ptr<const TlsFacts> tls;  // It is null if the connection is not encrypted.
  uint64_t id = 0;

  bool direct() const { return first_broker_id >= 0; }
};

}  // namespace pelton::broker
