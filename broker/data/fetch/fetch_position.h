// Where a reader stands in one partition. A session keeps that between fetches, and each fetch has a copy in its slot.
#pragma once

#include <cstdint>

#include "reactor/base/uuid.h"

namespace pelton::broker {

struct WatchedPartition;

// FetchStream is a leader's state for one partition of a pipelined session (docs/design/follower.md#pipelining). It
// keeps what the follower has acknowledged apart from what has been sent, and stops at the follower's limit.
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

  // A postponed fetch has reported the acknowledgement to the partition on its arrival.
  constexpr void on_reported(uint64_t arrived_ns) { reported_ns_ = arrived_ns; }
  [[nodiscard]] constexpr bool was_reported_since(uint64_t ns) const { return reported_ns_ >= ns; }

 private:
  uint64_t reported_ns_ = 0;
  int64_t acknowledged_ = -1;
  int64_t responses_ = 0;
  int64_t limit_ = 1;
};

struct FetchPosition {
  // Returns the offset up to which the reader has the log. Records beyond it may be on their way to a follower.
  [[nodiscard]] int64_t reader_end() const { return stream.active() ? stream.acknowledged() : fetch_offset; }

  Uuid topic_id;
  int32_t index = 0;
  int32_t max_bytes = 0;
  WatchedPartition* member = nullptr;  // It is valid only while the session has watches.
  int64_t fetch_offset = 0;            // In a stream, it is where the last response ended.
  int32_t current_leader_epoch = -1;
  int32_t last_fetched_epoch = -1;
  int64_t follower_log_start = -1;
  int64_t follower_high_watermark = INT64_MAX;
  FetchStream stream;
  // The session's last response had these two.
  int64_t told_high_watermark = -1;
  int64_t told_log_start_offset = -1;
};

}  // namespace pelton::broker
