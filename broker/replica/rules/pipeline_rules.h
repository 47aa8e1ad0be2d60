// The rules for how many fetches a follower keeps in flight, and how large they are
// (docs/design/follower.md#pipelining). Fetcher gathers the facts and acts.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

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

  // Returns the window of a connection for copies. Where one response fills the link, further ones
  // would only queue in front of live writes. It therefore pipelines only after on_sole_response() has shown a gain.
  static FetchWindow for_copies(std::optional<uint64_t> round_trip_ns);

  // `round_trip_ns` leaves out the time for which the leader has held the fetch.
  void on_response(Use use, uint64_t round_trip_ns);
  // A large response has taken this time without pipelining.
  void on_sole_response(uint64_t took_ns);

  [[nodiscard]] bool may_pipeline() const { return trials_ == 0; }
  [[nodiscard]] int size() const { return size_; }
  // Returns the size that the window can reach on this link.
  [[nodiscard]] int limit() const;
  // Returns the responses that one partition may have unwritten or in flight. With two, a write overlaps the next
  // fetch.
  [[nodiscard]] int partition_limit() const;

 private:
  int size_ = 1;
  int max_size_ = kMaxSize;
  int trials_ = 0;  // So many responses in a row still have to show a gain.
  std::optional<uint64_t> round_trip_ns_;
};

// It leaves room for acknowledgements beside a full window, to which the leader responds at once.
inline constexpr size_t kMaxFetchesInFlight = FetchWindow::kMaxSize + 4;
// A fetcher stops while so many responses have unwritten batches.
inline constexpr size_t kMaxHeldResponses = size_t{4} * FetchWindow::kMaxSize;
// A fetcher's memory is at most this many times replica.fetch.response.max.bytes.
inline constexpr int64_t kResponsesInBudget = 3;

struct PipelineFacts {
  bool pipelined = true;  // Otherwise the window is 1, and acknowledgements wait for it too.
  size_t in_flight = 0;
  size_t held = 0;         // So many responses have unwritten batches.
  int64_t used_bytes = 0;  // This is the size of those, plus the MaxBytes of the fetches in flight.
  int32_t max_response_bytes = 0;
  int64_t own_bytes = INT64_MAX;  // No other fetcher can use this part of the shard's budget.
  int64_t pool_bytes = 0;         // So much can be borrowed.
  int64_t last_response_bytes = 0;
  int window = 1;
  int partition_limit = 2;
  bool has_news = false;  // The next fetch acknowledges records, or adds or removes a partition.
  bool drops = false;     // A partition waits until the session has dropped it.
  bool refills = false;   // No acknowledgement is about to replace the fetches that have ended.
};

struct FetchSize {
  int32_t max_bytes = 1;
  bool borrowed = false;
};

// Returns the fetch that has to be sent now, if any. Only a fetcher whose responses are large borrows. Without memory,
// it still asks for one batch of any size, if it holds nothing or has to acknowledge in a stream or to drop a
// partition.
std::optional<FetchSize> next_fetch(const PipelineFacts& facts);

// The outcome of a response row for one partition.
struct StreamRow {
  int64_t next_offset = -1;  // The leader continues here.
  int64_t log_end = 0;       // These two describe the log with the row's batches.
  bool same_epoch = true;
  bool ends_in_gap = false;
};

// Returns whether the responses that follow continue the log. Otherwise they are discarded.
bool continues_stream(const StreamRow& row);

}  // namespace pelton::broker
