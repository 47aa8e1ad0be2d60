// Forwards a client's request through the Forwarder of the shard that holds it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "broker/control/forward/forwarder.h"
#include "broker/core/common/helper_turn.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/large_answers.h"
#include "reactor/workers/helper_threads.h"

namespace pelton::broker {

inline ForwardedClient client_of(const Request& request) {
  const ConnectionInfo& from = request.connection();
  return {from.principal, from.client.host, std::string(request.client_id()), request.correlation_id(),
          from.delegation_token};
}

// Keeps the connection from starting further requests until this one has its response. A client's changes then reach
// the controller in order, and one connection cannot fill the queue. The handler must call it before it returns.
inline void hold_connection(Request& request) { request.make_state<LargeAnswer>(request); }

// Decodes the controller's response, on a worker thread if it is large. The request owns the object.
template <class Response, class Respond>
class ForwardedResponse {
 public:
  ForwardedResponse(Request& request, const ForwardOutcome& outcome, Respond respond)
      : request_(request), body_(outcome.body.begin(), outcome.body.end()), respond_(std::move(respond)) {}

  // Jobs that still wait at the end of a shutdown are dropped, so the shard then decodes the response itself.
  void start() {
    BrokerShard& here = request_.here();
    const bool is_large = body_.size() > here.shard.loop().budget().inline_limit(kMaxInlineBytes);
    if (is_large && here.helpers != nullptr && !here.stopping &&
        here.helpers->submit(here.shard, job_, turn_of(request_.connection(), HelperTurn::kShortNs))) {
      return;
    }
    decode();
    finish(here.shard);
  }

 private:
  static constexpr size_t kMaxInlineBytes = size_t{128} << 10;

  void decode() { valid_ = outcome_.decode(response_, request_.version(), arena_); }
  void work(HelperContext& /*context*/) { decode(); }
  void finish(Shard& /*shard*/) {
    // Responding may end the request, and this object, on another shard.
    const Respond respond = std::move(respond_);
    if (!valid_) return respond(nullptr, ForwardOutcome(outcome_));
    if constexpr (requires { response_.throttle_time_ms; }) request_.throttle(response_.throttle_time_ms);
    respond(&response_, ForwardOutcome(outcome_));
  }

  Request& request_;
  const std::vector<uint8_t> body_;
  Respond respond_;
  ForwardOutcome outcome_{.error = proto::ErrorCode::kNone, .why = {}, .body = body_};
  proto::Arena arena_{0};
  Response response_;
  bool valid_ = false;
  HelperJob job_ = HelperJob::bind<&ForwardedResponse::work, &ForwardedResponse::finish>(this);
};

// Sends `body` in the API and version of `request`. Then respond(Response*, const ForwardOutcome&) must respond to the
// request. The pointer is null if the controller gave no response. Otherwise the request owns the response.
template <class Response, class Respond>
void forward_request(Forwarder& forwarder, Request& request, Bytes body, int32_t timeout_ms, Respond respond,
                     proto::ErrorCode denial = proto::ErrorCode::kNone) {
  auto done = [&request, respond](ForwardOutcome outcome) {
    // The controller has changed since the client chose its version. A new connection learns the current versions.
    if (outcome.error == proto::ErrorCode::kUnsupportedVersion) {
      return request.close_connection("the controller does not support the request's version");
    }
    if (outcome.error != proto::ErrorCode::kNone) return respond(nullptr, outcome);
    request.make_state<ForwardedResponse<Response, Respond>>(request, outcome, respond).start();
  };
  // Any shard may poll the socket, because it stays open until the request has ended.
  auto has_gone = [&request] { return Connection::of(request).peer_has_finished(); };
  forwarder.forward(
      {client_of(request), request.api_key(), request.version(), body, timeout_ms, std::move(done), has_gone, denial});
}

}  // namespace pelton::broker
