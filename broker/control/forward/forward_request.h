// Forwards a client's request through the Forwarder of the shard that holds it.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "broker/control/forward/forwarder.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/large_answers.h"

namespace pelton::broker {

inline ForwardedClient client_of(const Request& request) {
  const ConnectionInfo& from = request.connection();
  return {from.principal, from.client.host, std::string(request.client_id()), request.correlation_id(),
          from.delegation_token};
}

// Keeps the connection from starting further requests until this one has its response. A client's changes then reach
// the controller in order, and one connection cannot fill the queue. The handler must call it before it returns.
inline void hold_connection(Request& request) { request.make_state<LargeAnswer>(request); }

// Sends `body` in the API and version of `request`. Then respond(Response*, const ForwardOutcome&) must respond to the
// request. The pointer is null if the controller gave no response.
template <class Response, class Respond>
void forward_request(Forwarder& forwarder, Request& request, Bytes body, int32_t timeout_ms, Respond respond) {
  auto done = [&request, respond](ForwardOutcome outcome) {
    // The controller has changed since the client chose its version. A new connection learns the current versions.
    if (outcome.error == proto::ErrorCode::kUnsupportedVersion) {
      return request.close_connection("the controller does not support the request's version");
    }
    proto::Arena arena(0);
    Response response;
    if (!outcome.decode(response, request.version(), arena)) return respond(nullptr, outcome);
    if constexpr (requires { response.throttle_time_ms; }) request.throttle(response.throttle_time_ms);
    respond(&response, outcome);
  };
  // Any shard may poll the socket, because it stays open until the request has ended.
  auto has_gone = [&request] { return Connection::of(request).peer_has_finished(); };
  forwarder.forward(
      {client_of(request), request.api_key(), request.version(), body, timeout_ms, std::move(done), has_gone});
}

}  // namespace pelton::broker
