// Response: the outcome of one request. It exists only during the request's handler.
#pragma once

#include <cstdint>
#include <memory>

#include "pelton/error.h"
#include "proto/wire/arena.h"
#include "proto/wire/wire.h"
#include "reactor/base/bytes.h"

namespace pelton::client::detail {

class Response {
 public:
  // The error is kNetwork, kTimedOut, kMalformedResponse or kClosed if no response arrived.
  [[nodiscard]] const Error& error() const;
  [[nodiscard]] int16_t version() const;
  [[nodiscard]] uint64_t latency_ns() const;

  // Returns error(), or decodes the body within a bounded arena. A body that does not decode also closes the
  // connection. The message's arrays are valid during the handler, and so are its strings and records.
  template <class Message>
  Expected<Message> decode() {
    if (error()) return error();
    proto::WireReader in = reader();
    Message message;
    message.decode(in, version());
    if (!in.ok()) return malformed(in.error());
    return message;
  }

  // Keeps the strings and records of the decoded message valid as long as the result exists, without copying them. Any
  // thread may release the result, even after the client is gone. The memory is reused for later responses.
  std::shared_ptr<const void> retain();

 private:
  proto::WireReader reader();
  Error malformed(proto::DecodeError error);
};

}  // namespace pelton::client::detail
