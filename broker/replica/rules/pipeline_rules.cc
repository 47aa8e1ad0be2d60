#include "broker/replica/rules/pipeline_rules.h"

#include <algorithm>
#include <utility>

namespace pelton::broker {
namespace {

// The first responses can pass faster than the link's rate, because it allows a burst.
constexpr int kCopyTrials = 3;
// A copy keeps this percentage of its link busy, and may queue for kCopyQueueNs beyond that.
constexpr uint64_t kCopyLoadPercent = 92;
constexpr uint64_t kCopyQueueNs = 5'000'000;

}  // namespace

FetchWindow FetchWindow::for_copies(std::optional<uint64_t> round_trip_ns) {
  FetchWindow window;
  window.round_trip_ns_ = round_trip_ns;
  window.max_size_ = 1;
  window.trials_ = kCopyTrials;
  return window;
}

// Transfers and queues only add to a round trip. An empty response has neither, so it can also show a longer link.
void FetchWindow::on_response(Use use, uint64_t round_trip_ns) {
  if (use == Use::kUnused || !round_trip_ns_ || round_trip_ns < *round_trip_ns_) round_trip_ns_ = round_trip_ns;
  if (use == Use::kLate) ++size_;
  if (use == Use::kUnused) --size_;
  size_ = std::clamp(size_, 1, limit());
}

void FetchWindow::on_sole_response(uint64_t took_ns) {
  if (may_pipeline()) return;
  const uint64_t transfer_ns = took_ns - std::min(took_ns, round_trip_ns_.value_or(0)) + 1;
  const uint64_t needed = 1 + (((took_ns * kCopyLoadPercent / 100) + kCopyQueueNs) / transfer_ns);
  trials_ = needed > 1 ? trials_ - 1 : kCopyTrials;
  max_size_ = needed > 1 ? static_cast<int>(std::clamp<uint64_t>(needed, max_size_, kMaxSize)) : 1;
}

int FetchWindow::limit() const {
  return static_cast<int>(std::clamp<uint64_t>(round_trip_ns_.value_or(0) / kSpacingNs, 1, max_size_));
}

int FetchWindow::partition_limit() const { return std::max(limit(), 2); }

std::optional<FetchSize> next_fetch(const PipelineFacts& facts) {
  const bool must_drop = facts.drops && facts.in_flight == 0 && facts.refills;
  if (facts.in_flight >= kMaxFetchesInFlight || facts.held >= kMaxHeldResponses) {
    return must_drop ? std::optional(FetchSize()) : std::nullopt;
  }
  const bool is_due = facts.refills && std::cmp_less(facts.in_flight, facts.pipelined ? facts.window : 1);
  const bool is_urgent = facts.pipelined && facts.has_news;
  if (!is_due && !is_urgent) return std::nullopt;

  // A partition with a slow disk can hold all responses of its window, and one share remains for the others.
  const auto share_of = [&](int64_t budget) {
    return std::min<int64_t>(budget / ((facts.pipelined ? facts.partition_limit : 2) + 1), facts.max_response_bytes);
  };
  const int64_t most = kResponsesInBudget * facts.max_response_bytes;
  const int64_t own = std::min(facts.own_bytes, most);
  const int64_t loan = 2 * facts.last_response_bytes >= share_of(own) ? std::min(share_of(most), facts.pool_bytes) : 0;
  const bool borrowed = loan > share_of(own);
  const int64_t bytes = std::max({loan, share_of(own), int64_t{1}});
  if (facts.used_bytes + bytes <= (borrowed ? most : own)) return FetchSize{static_cast<int32_t>(bytes), borrowed};
  return is_urgent || must_drop || facts.used_bytes == 0 ? std::optional(FetchSize()) : std::nullopt;
}

// One LastFetchedEpoch has to fit every offset that the stream acknowledges.
bool continues_stream(const StreamRow& row) {
  return row.next_offset == row.log_end && row.same_epoch && !row.ends_in_gap;
}

}  // namespace pelton::broker
