// Connection: one connection to one broker. It connects, negotiates versions, correlates responses, limits the requests
// in flight, times them out and backs off between attempts.
//
// It belongs to the loop thread. Callbacks run from the loop, never inside the call that starts their operation. It may
// be destroyed only when it is idle().
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <utility>

#include "client/config/client_config.h"
#include "client/net/buffers.h"
#include "client/net/response.h"
#include "pelton/error.h"
#include "proto/messages/api.h"
#include "proto/wire/wire.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail {

// A callable of up to 24 bytes is stored without an allocation.
using ResponseHandler = std::move_only_function<void(Response& response)>;

struct RequestOptions {
  bool expects_response = true;  // If it is false, the handler runs when the request has been written.
  int64_t extra_timeout_ms = 0;  // It is added to request.timeout.ms, for requests that the broker may hold.
  // The contents of the request's Records::external(), indexed by token. The connection shares them until the write
  // ends.
  std::span<const SharedBytes> external{};
};

struct NetworkCounters {
  uint64_t connections_created = 0;
  uint64_t connections_closed = 0;
  uint64_t requests = 0;
  uint64_t responses = 0;
  uint64_t requests_in_flight = 0;
  uint64_t outgoing_bytes = 0;
  uint64_t incoming_bytes = 0;
  uint64_t metadata_refreshed_ns = 0;
};

class BrokerVersions;
class Connection;

// A listener may call any function of the connection, but must not destroy it.
class ConnectionListener {
 public:
  virtual ~ConnectionListener() = default;
  // Reports that can_send() is true: after the setup, and after responses, writes or the end of a throttle time.
  virtual void on_can_send(Connection& connection) = 0;
  // Reports a failed attempt or a lost connection, after the handlers of its requests have run. `error` is empty if the
  // connection was closed for being idle. The connection stays down until connect() is called again.
  virtual void on_disconnected(Connection& connection, const Error& error) = 0;

  // These are for statistics. They may run inside calls of the connection, and must not change it.
  virtual void on_attempt() {}
  virtual void on_request(size_t /*bytes*/) {}
  // `response_bytes` is 0 if the request has ended without a response.
  virtual void on_request_end(size_t /*response_bytes*/, uint64_t /*latency_ns*/) {}
};

// The hook for SASL. It runs on every new connection, between version negotiation and readiness, and again before the
// session ends (KIP-368). No other request is in flight meanwhile.
class Authenticator {
 public:
  virtual ~Authenticator() = default;
  // Exchanges requests with send(), although can_send() is false, and then calls finish_authentication().
  virtual void authenticate(Connection& connection) = 0;
  // Reports that the connection was dropped before finish_authentication(), so send() must not be called any more.
  virtual void cancel() {}
};

class Connection {
 public:
  // `config`, `listener` and `counters` must outlive the connection. Several connections may share their counters.
  Connection(Loop& loop, const ClientConfig& config, Endpoint endpoint, ConnectionListener& listener,
             NetworkCounters* counters = nullptr);
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection();

  // Starts one attempt, once the reconnect backoff has passed. It does nothing if the connection is active().
  void connect();
  // Drops the connection. From the loop, the outstanding handlers and the listener then receive `reason`.
  void disconnect(Error reason);
  // Drops the connection without notifying the listener. The outstanding handlers run with kClosed inside this call.
  // The loop must then run until the connection is idle(). connect() may be called again.
  void close();
  // Returns whether the connection is established or an attempt has been requested.
  [[nodiscard]] bool active() const;
  // Returns whether the connection is down and no operation is pending.
  [[nodiscard]] bool idle() const;
  // Returns whether the most recent attempt completed its setup, even if the connection has been lost since.
  [[nodiscard]] bool was_established() const;
  [[nodiscard]] size_t in_flight() const;

  [[nodiscard]] const Endpoint& endpoint() const;
  // Sets the address for the next attempt.
  void set_endpoint(Endpoint endpoint);
  // Lets the next attempt start at once.
  void skip_backoff();

  // `authenticator` must outlive the connection.
  void set_authenticator(Authenticator* authenticator);
  // Makes the connection ready, or drops it if there is an error. It does nothing if the connection has been lost.
  // `session_lifetime_ms` is not positive if the session does not end.
  void finish_authentication(Error error, int64_t session_lifetime_ms = 0);
  // From this time on, nothing can be sent until the requests in flight have ended and the login has been repeated.
  [[nodiscard]] uint64_t reauthentication_ns() const;
  // Returns whether the authenticator ended the most recent attempt with kAuthentication.
  [[nodiscard]] bool login_failed() const;

  // Returns whether the connection is established, is below its limit of requests in flight, and is not waiting for a
  // full socket, the end of a throttle time or a re-authentication.
  [[nodiscard]] bool can_send() const;

  // Returns the highest stable version up to `max` that both sides have, or kUnsupportedVersion.
  template <class Request>
  Expected<int16_t> version(int16_t max = Request::kMaxVersion) const {
    return negotiate(Request::kApiKey, Request::kMinVersion, max);
  }

  [[nodiscard]] const BrokerVersions& versions() const;
  // Returns the level of the feature transaction.version when the connection was established.
  [[nodiscard]] int16_t transaction_version() const;

  // Encodes the request, so nothing that it points to is needed after the call. can_send() must be true. The handler
  // runs exactly once. In a steady state this allocates nothing.
  template <class Request>
  void send(const Request& request, int16_t version, ResponseHandler handler, const RequestOptions& options = {}) {
    proto::WireWriter out(enqueue(Request::kApiKey, version, request.size(version), std::move(handler), options));
    request.encode(out, version);
    insert_external(out, options.external);
  }

 private:
  Expected<int16_t> negotiate(proto::ApiKey key, int16_t min, int16_t max) const;
  // Returns the place for the request's body.
  MutableBytes enqueue(proto::ApiKey key, int16_t version, size_t body_bytes, ResponseHandler handler,
                       const RequestOptions& options);
  void insert_external(const proto::WireWriter& body, std::span<const SharedBytes> external);

  friend class Response;
  struct State;
  std::unique_ptr<State> state_;
};

}  // namespace pelton::client::detail
