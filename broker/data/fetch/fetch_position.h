// FetchStream is a leader's state for one partition of a pipelined fetch session (docs/design/follower.md#pipelining).
// It keeps what the follower has acknowledged apart from what has been sent, and stops at the follower's limit.
#pragma once

#include <cstdint>

namespace pelton::broker {

class FetchStream {
 public:
  // The follower has named its log end, and gets one response until it acknowledges that.
  static constexpr FetchStream probe(int64_t offset) {
    FetchStream stream;
    stream.acknowledged_ = offset;
    return stream;
  }

  [[nodiscard]] constexpr bool active() const { return acknowledged_ >= 0; }
  [[nodiscard]] constexpr int64_t acknowledged() const { return acknowledged_; }
  // Returns whether the follower has left the probe behind, after which its offset only rises.
  [[nodiscard]] constexpr bool continues() const { return active() && (responses_ > 0 || limit_ > 1); }
  [[nodiscard]] constexpr bool paused() const { return active() && responses_ >= limit_; }

  // Returns false, and changes nothing, if a later acknowledgement has been applied already.
  constexpr bool acknowledge(int64_t offset, int64_t limit) {
    if (offset < acknowledged_ || limit < limit_) return false;
    acknowledged_ = offset;
    limit_ = limit;
    return true;
  }
  // A response has carried records. If their end is unknown, nothing follows before the next probe.
  constexpr void on_sent(bool knows_end) { responses_ = knows_end && !paused() ? responses_ + 1 : INT64_MAX; }

 private:
  int64_t acknowledged_ = -1;
  int64_t responses_ = 0;
  int64_t limit_ = 1;
};

}  // namespace pelton::broker
