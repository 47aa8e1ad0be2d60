#include "broker/replica/rules/pipeline_rules.h"

#include <algorithm>
#include <utility>

namespace pelton::broker {

// Transfers and queues only add to a round trip. An empty response has neither, so it can also show a longer link.
void FetchWindow::on_response(Use use, uint64_t round_trip_ns) {
  if (use == Use::kUnused || !round_trip_ns_ || round_trip_ns < *round_trip_ns_) round_trip_ns_ = round_trip_ns;
  if (use == Use::kLate) ++size_;
  if (use == Use::kUnused) --size_;
  size_ = std::clamp(size_, 1, limit());
}

int FetchWindow::limit() const {
  return static_cast<int>(std::clamp<uint64_t>(round_trip_ns_.value_or(0) / kSpacingNs, 1, kMaxSize));
}

int FetchWindow::partition_limit() const { return std::max(limit(), 2); }

std::optional<int32_t> next_pipelined_fetch(const PipelineFacts& facts) {
  if (facts.in_flight >= kMaxFetchesInFlight || facts.held >= kMaxHeldResponses) return std::nullopt;
  const int64_t budget = kResponsesInBudget * facts.max_response_bytes;
  // A partition with a hung disk can hold all responses of its window, and one share remains for the others.
  const int64_t share = std::min<int64_t>(budget / (facts.partition_limit + 1), facts.max_response_bytes);
  const bool has_room = facts.used_bytes + share <= budget;
  // An acknowledgement never waits for memory. Its response then has at most one batch.
  if (facts.has_news) return has_room ? static_cast<int32_t>(std::max<int64_t>(share, 1)) : 1;
  if (!facts.refills || !has_room || std::cmp_greater_equal(facts.in_flight, facts.window)) return std::nullopt;
  return static_cast<int32_t>(std::max<int64_t>(share, 1));
}

// One LastFetchedEpoch has to fit every offset that the stream acknowledges.
bool continues_stream(const StreamRow& row) {
  return row.next_offset == row.log_end && row.same_epoch && !row.ends_in_gap;
}

StreamStep next_stream_step(const StreamGrant& last, const StreamFacts& facts) {
  using enum DiskWait;
  const FollowerLog& log = facts.log;
  const bool runs_ahead = may_run_ahead(log);
  const int64_t stored = log.synced_topic && !runs_ahead ? log.durable_end : log.written_end;
  StreamStep step{.grant = last};
  if (runs_ahead && log.disk_is_behind) step.wait = kWriteback;
  if (stored < log.written_end) step.wait = kSync;
  // An unverified copy has to show that its whole log is stored at the high watermark, which a stream never does.
  const bool stepwise = facts.sparing || (!facts.verified && !runs_ahead);
  const bool has_advanced = stored == log.end || (!stepwise && (runs_ahead || stored > last.acknowledged));
  if (!has_advanced || step.wait == kWriteback) return step;
  step.grant.acknowledged = std::max(last.acknowledged, stored);
  if (!facts.admitted) return step;
  step.grant.response_limit = std::max(last.response_limit, facts.written_responses + (stepwise ? 1 : facts.window));
  return step;
}

}  // namespace pelton::broker
