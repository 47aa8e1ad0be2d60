// The rules of a follower that keeps several fetches in flight (docs/design/follower.md#pipelining). Fetcher and
// FollowedPartition gather the facts and act.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "broker/replica/rules/follower_rules.h"

namespace pelton::broker {

// FetchWindow is the number of fetches that a follower keeps at one leader. It grows while records have to wait for a
// fetch, as far as the round trip makes that worthwhile, and an idle follower returns to one.
// It shrinks when a fetch expires. It stops at 1 for each kSpacingNs of the round trip, and at kMaxSize, because a
// short link gains less than the further fetches cost.
class FetchWindow {
 public:
  enum class Use : uint8_t {
    kUnused,  // The fetch has ended without news.
    kInTime,
    kLate,  // Records were waiting when it arrived.
  };

  static constexpr int kMaxSize = 12;
  // Each fetch costs CPU time on both brokers, so the window grows only until fetches can be this close together.
  static constexpr uint64_t kSpacingNs = 250'000;

  // `round_trip_ns` leaves out the time for which the leader has held the fetch.
  void on_response(Use use, uint64_t round_trip_ns);

  [[nodiscard]] int size() const { return size_; }
  // Returns the size that the window can reach on this link.
  [[nodiscard]] int limit() const;
  // Returns the responses that one partition may have unwritten or in flight. With two, a write overlaps the next
  // fetch.
  [[nodiscard]] int partition_limit() const;

 private:
  int size_ = 1;
  std::optional<uint64_t> round_trip_ns_;
};

// It leaves room for acknowledgements beside a full window, to which the leader responds at once.
inline constexpr size_t kMaxFetchesInFlight = FetchWindow::kMaxSize + 4;
// A fetcher stops while so many responses have unwritten batches. That takes several partitions whose disk hangs.
inline constexpr size_t kMaxHeldResponses = size_t{4} * FetchWindow::kMaxSize;
// A fetcher's memory is this many times replica.fetch.response.max.bytes.
inline constexpr int64_t kResponsesInBudget = 3;

struct PipelineFacts {
  size_t in_flight = 0;
  size_t held = 0;         // So many responses have unwritten batches.
  int64_t used_bytes = 0;  // This is the size of those, plus the MaxBytes of the fetches in flight.
  int32_t max_response_bytes = 0;
  int window = 1;
  int partition_limit = 2;
  bool has_news = false;  // The next fetch acknowledges records, or adds or removes a partition.
  bool refills = false;   // No acknowledgement is about to replace the fetches that have ended.
};

// Returns the MaxBytes of the fetch that has to be sent now, if any.
// An acknowledgement never waits for the fetcher's memory. If that is used up, it asks for one batch.
std::optional<int32_t> next_pipelined_fetch(const PipelineFacts& facts);

// The outcome of a response row for one partition.
struct StreamRow {
  int64_t next_offset = -1;  // The leader continues here.
  int64_t log_end = 0;       // These two describe the log with the row's batches.
  bool same_epoch = true;
  bool ends_in_gap = false;
};

// Returns whether the responses that follow continue the log. Otherwise they are discarded.
bool continues_stream(const StreamRow& row);

// What a follower tells its leader about one partition.
struct StreamGrant {
  int64_t acknowledged = 0;
  int64_t response_limit = 1;

  friend bool operator==(const StreamGrant&, const StreamGrant&) = default;
};

struct StreamFacts {
  FollowerLog log;
  int64_t written_responses = 0;
  int window = 1;
  bool verified = true;
  bool sparing = false;  // A throttle or the disk's free space allows only one response at a time.
  bool admitted = true;  // The disk's write budget has room for a further response.
};

struct StreamStep {
  StreamGrant grant;
  DiskWait wait = DiskWait::kNone;  // The rule has to be applied again after this wait, and after each write.

  friend bool operator==(const StreamStep&, const StreamStep&) = default;
};

// Allows the largest window of the link, or 2 responses, beyond those that are written. A throttled replica, one near
// its space limit, and an unverified copy near the high watermark get one response at a time.
StreamStep next_stream_step(const StreamGrant& last, const StreamFacts& facts);

}  // namespace pelton::broker
