// Connection: one connection to one broker. It connects, negotiates versions, correlates responses, limits the requests
// in flight, times them out and backs off between attempts.
//
// It belongs to the loop thread. Callbacks run from the loop, never inside the call that starts their operation. It may
// be destroyed only when it is idle().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>

#include "client/config/client_config.h"
#include "client/net/response.h"
#include "pelton/error.h"
#include "proto/wire/wire.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail {

// A callable of up to 24 bytes is stored without an allocation.
using ResponseHandler = std::move_only_function<void(Response& response)>;

struct RequestOptions {
  bool expects_response = true;  // If it is false, the handler runs when the request has been written.
  int64_t extra_timeout_ms = 0;  // It is added to request.timeout.ms, for requests that the broker may hold.
};

class Connection {
 public:
  // Returns whether the connection is established, is below its limit of requests in flight, and is not waiting for a
  // full socket.
  [[nodiscard]] bool can_send() const;

  // Returns the highest stable version up to `max` that both sides have, or kUnsupportedVersion.
  template <class Request>
  Expected<int16_t> version(int16_t max = Request::kMaxVersion) const {
    return negotiate(Request::kApiKey, Request::kMinVersion, max);
  }

  // Encodes the request, so nothing that it points to is needed after the call. can_send() must be true. The handler
  // runs exactly once. In a steady state this allocates nothing.
  template <class Request>
  void send(const Request& request, int16_t version, ResponseHandler handler, const RequestOptions& options = {}) {
    proto::WireWriter out(enqueue(Request::kApiKey, version, request.size(version), std::move(handler), options));
    request.encode(out, version);
  }

 private:
  Expected<int16_t> negotiate(proto::ApiKey key, int16_t min, int16_t max) const;
  // Returns the place for the request's body.
  MutableBytes enqueue(proto::ApiKey key, int16_t version, size_t body_bytes, ResponseHandler handler,
                       const RequestOptions& options);
};

}  // namespace pelton::client::detail
