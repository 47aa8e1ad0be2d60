// The interface through which a share partition hands the records that it gives up to its group's dead-letter topic.
//
// Each shard has its own sink, which is used on the shard that leads the source partition.
#pragma once

#include <cstdint>
#include <functional>

#include "broker/core/shard/share_state_channel.h"
#include "proto/messages/error_code.h"

namespace pelton::broker::share {

struct DeadLetters {
  enum class Cause : uint8_t { kRejected, kDeliveryLimit };

  ShareKey key;
  int64_t first_offset = 0;
  int64_t last_offset = 0;
  int16_t delivery_count = 0;
  Cause cause = Cause::kRejected;
};

class DeadLetterSink {
 public:
  using Callback = std::move_only_function<void(proto::ErrorCode error)>;

  // Writes one record for each offset. kNone means that they are committed, and after any error the caller should try
  // again later. `done` runs once, on this shard and never inside the call. It may outlive its caller, and is dropped
  // if the event loop ends first.
  virtual void send(DeadLetters letters, Callback done) = 0;

 protected:
  ~DeadLetterSink() = default;
};

}  // namespace pelton::broker::share
