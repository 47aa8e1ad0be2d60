#include "broker/monitoring/metrics/end_history.h"

#include <algorithm>
#include <iterator>
#include <ranges>

namespace pelton::broker {

void EndHistory::observe(int64_t now_ms, int64_t records_end, int64_t end) {
  while (!seen_.empty() && seen_.back().end > end) seen_.pop_back();
  if (!seen_.empty() && seen_.back().end == end) {
    seen_.back().last_ms = now_ms;
    return;
  }
  if (!seen_.empty() && records_end <= seen_.back().end) records_end = std::min(records_end, this->records_end());
  if (seen_.size() == kMaxObservations) drop_one(now_ms);
  seen_.push_back({records_end, end, now_ms, now_ms});
}

// The first and the last observation stay. Of the others, the one goes whose loss widens the bounds of an age least.
void EndHistory::drop_one(int64_t now_ms) {
  const auto ratio_without = [&](size_t index) {
    return static_cast<double>(now_ms - seen_[index - 1].last_ms + 1) /
           static_cast<double>(now_ms - seen_[index + 1].first_ms + 1);
  };
  const size_t dropped = std::ranges::min(std::views::iota(size_t{1}, seen_.size() - 1), {}, ratio_without);
  seen_.erase(seen_.begin() + static_cast<ptrdiff_t>(dropped));
}

int64_t EndHistory::skip_markers(int64_t offset) const {
  for (const Observation& each : seen_) {
    if (each.records_end <= offset && offset < each.end) offset = each.end;
  }
  return offset;
}

EndHistory::Arrival EndHistory::arrival_of(int64_t offset) const {
  const auto found = std::ranges::upper_bound(seen_, offset, {}, &Observation::end);
  if (found == seen_.begin()) return {.by_ms = found->first_ms};
  return {std::prev(found)->last_ms, found->first_ms};
}

double EndHistory::offsets_per_ms() const {
  constexpr int64_t kWindowMs = 600'000;
  const int64_t now_ms = seen_.back().last_ms;
  const auto later = std::ranges::upper_bound(seen_, now_ms - kWindowMs, {}, &Observation::first_ms);
  const Observation& from = later == seen_.begin() ? *later : *std::prev(later);
  const int64_t elapsed_ms = now_ms - std::clamp(now_ms - kWindowMs, from.first_ms, from.last_ms);
  return elapsed_ms > 0 ? static_cast<double>(seen_.back().end - from.end) / static_cast<double>(elapsed_ms) : 0;
}

}  // namespace pelton::broker
