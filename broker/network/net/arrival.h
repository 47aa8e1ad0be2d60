// Arrival: a client of a TLS listener until its handshake is over. Then it is a Connection, or gone; one that was
// refused as soon as it has finished, since what it still sends must not take from it why.
//
// Owner shard: the one that accepted the socket. Lifetime: made by ConnectionSet; ends itself, in either case.
// Invariants: it ends after pelton.connection.setup.timeout.ms or connections.max.idle.ms, whichever is shorter;
// computing for it waits in the shard's HandshakeLine; it holds no buffer while it waits for the client.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "broker/core/common/close_reason.h"
#include "broker/core/request/request.h"
#include "broker/network/net/farewell.h"
#include "broker/network/net/stall.h"
#include "broker/network/net/tls_connections.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/tls/tls_stream.h"

namespace pelton::broker {

class ConnectionSet;
class PrincipalMapping;  // security/principal_mapping.h
struct Admission;

struct ArrivalTag;
class Arrival final : public ListHook<ArrivalTag> {
 public:
  // Begins with what BrokerShard::tls_contexts has for the listener now.
  Arrival(ConnectionSet& set, BrokerShard& here, SocketFd socket, ConnectionInfo info, Admission& admission);

  void start(HandshakeLine& line);
  void close(CloseReason reason);
  // Returns a rank if the handshake takes too long. `shard_is_busy` means that handshakes wait for the broker.
  std::optional<ShedRank> stall(bool shard_is_busy) const;
  const ConnectionInfo& info() const { return info_; }

 private:
  void on_handshake(int32_t result);
  void become_connection();
  bool name_principal();
  void log_how() const;
  void fail(TlsFailure failure, const std::string& why);
  void tell_end(CloseReason reason, const std::string& why);
  void end(CloseReason reason, const std::string& why = {});
  void on_farewell(int32_t);
  void on_deadline() { close(deadline_reason_); }
  void limit_time(int64_t ms, CloseReason reason);
  void on_end(int32_t);

  ConnectionSet& set_;
  BrokerShard& here_;
  SocketFd socket_;
  std::unique_ptr<TlsStream> stream_;
  std::shared_ptr<const PrincipalMapping> principals_;
  ConnectionInfo info_;
  Admission& admission_;
  Completion handshake_;
  Completion end_;
  Timer deadline_;
  CloseReason deadline_reason_ = CloseReason::kSetupTimeout;
  uint64_t started_ns_ = 0;
  std::unique_ptr<Farewell> farewell_;  // of a client that was refused
  bool closed_ = false;
  CloseReason reason_ = CloseReason::kClient;
};

}  // namespace pelton::broker
