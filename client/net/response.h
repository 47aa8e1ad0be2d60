// Response: the outcome of one request. It exists only during the request's handler.
#pragma once

#include <cstdint>
#include <memory>

#include "pelton/error.h"
#include "proto/messages/api.h"
#include "proto/wire/arena.h"
#include "proto/wire/wire.h"
#include "reactor/base/bytes.h"

namespace pelton::client::detail {

class Connection;

class Response {
 public:
  // The error is kNetwork, kTimedOut, kMalformedResponse or kClosed if no response arrived.
  [[nodiscard]] const Error& error() const { return error_; }
  [[nodiscard]] int16_t version() const { return version_; }
  [[nodiscard]] uint64_t latency_ns() const { return latency_ns_; }
  // Returns the encoded body, which follows the response header.
  [[nodiscard]] Bytes body() const { return body_; }

  // Returns error(), or decodes the body within a bounded arena. A body that does not decode also closes the
  // connection. The message's arrays are valid during the handler, and so are its strings and records.
  template <class Message>
  Expected<Message> decode() {
    if (error()) return error();
    proto::WireReader in = reader();
    Message message;
    message.decode(in, version());
    if (!in.ok()) return malformed(in.error());
    if constexpr (requires { message.throttle_time_ms; }) throttle(message.throttle_time_ms);
    return message;
  }

  // Keeps the strings and records of the decoded message valid as long as the result exists, without copying them. Any
  // thread may release the result, even after the client is gone. The memory is reused for later responses.
  std::shared_ptr<const void> retain();

 private:
  friend class Connection;
  Response(Connection& connection, const Error& error, proto::ApiKey key, int16_t version, uint64_t latency_ns,
           Bytes body)
      : connection_(connection), error_(error), key_(key), version_(version), latency_ns_(latency_ns), body_(body) {}

  proto::WireReader reader();
  Error malformed(proto::DecodeError error);
  void throttle(int32_t milliseconds);

  Connection& connection_;
  const Error& error_;
  proto::ApiKey key_;
  int16_t version_;
  uint64_t latency_ns_;
  Bytes body_;
};

}  // namespace pelton::client::detail
