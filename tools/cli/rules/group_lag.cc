#include "tools/cli/rules/group_lag.h"

#include <algorithm>
#include <cmath>

#include "broker/core/common/readable_range.h"

namespace pelton::cli {

std::optional<int64_t> PartitionLag::first_unread() const {
  if (!committed || !start || lag.value_or(0) <= 0) return std::nullopt;
  return std::max(*committed, *start);
}

// Retention deletes whole segments by their newest record, so it can come later than computed here.
void PartitionLag::set_times(std::optional<int64_t> timestamp_ms, int64_t now_ms, const Retention* retention) {
  if (!timestamp_ms) {
    age_ms = 0;
    expires_in_ms = kNeverExpires;
    return;
  }
  if (*timestamp_ms < 0) return;  // The producer has set no time.
  age_ms = now_ms - std::min(*timestamp_ms, now_ms);
  if (retention == nullptr || (retention->bytes >= 0 && !retention->stored_bytes)) return;
  // Doubles cannot overflow, whatever the producer and the settings say.
  double left = INFINITY;
  if (retention->ms >= 0) left = static_cast<double>(retention->ms) + static_cast<double>(*timestamp_ms - now_ms);
  // Only growth makes retention.bytes delete more than it has.
  if (retention->bytes >= 0 && retention->stored_bytes > 0 && retention->recent_offsets > 0 && end > start) {
    const double record_bytes = static_cast<double>(retention->stored_bytes.value_or(0)) /
                                static_cast<double>(end.value_or(0) - start.value_or(0));
    const double spare_offsets = (static_cast<double>(retention->bytes) / record_bytes) -
                                 static_cast<double>(end.value_or(0) - first_unread().value_or(0));
    left = std::min(left, spare_offsets / static_cast<double>(retention->recent_offsets) * kGrowthWindowMs);
  }
  expires_in_ms =
      left >= static_cast<double>(kNeverExpires) ? kNeverExpires : static_cast<int64_t>(std::max(left, 0.0));
}

void GroupProgress::set_end_offsets(const PartitionNumbers& ends) {
  for (auto& [partition, state] : partitions) {
    const auto end = ends.find(partition);
    if (end == ends.end() || end->second < 0) continue;
    state.end = end->second;
    if (state.committed && !is_share_group(description)) state.lag = end->second - *state.committed;
  }
}

void GroupProgress::exclude_deleted(const PartitionNumbers& starts) {
  for (auto& [partition, state] : partitions) {
    const auto start = starts.find(partition);
    if (start == starts.end() || start->second < 0 || !state.end || !state.lag) continue;
    state.lag = broker::ReadableRange{start->second, *state.end}.limit_lag(*state.lag);
    state.start = start->second;
    // The start offset of a share group follows the log start, which hides its losses.
    if (state.committed && !is_share_group(description))
      state.lost = std::max<int64_t>(start->second - *state.committed, 0);
    if (*state.lag <= 0) state.set_times(std::nullopt, 0, nullptr);
  }
}

Backlog GroupProgress::total(std::optional<std::string_view> topic) const {
  Backlog total{.lag = 0, .lost = 0, .age_ms = 0, .expires_in_ms = kNeverExpires};
  bool has_offsets = false;
  for (const auto& [partition, state] : partitions) {
    if (topic && partition.topic != *topic) continue;
    // A broker reports no start offset for an offline partition, even if the share group has one.
    if (is_share_group(description) && !state.end) return {};
    if (!state.committed) continue;
    has_offsets = true;
    auto merge = [&, &part = state](std::optional<int64_t> Backlog::* value, auto combine) {
      total.*value =
          total.*value && part.*value ? std::optional(combine(*(total.*value), *(part.*value))) : std::nullopt;
    };
    auto add = [](int64_t sum, int64_t more) { return sum + std::clamp<int64_t>(more, 0, INT64_MAX - sum); };
    merge(&Backlog::lag, add);
    merge(&Backlog::lost, add);
    merge(&Backlog::age_ms, [](int64_t one, int64_t other) { return std::max(one, other); });
    merge(&Backlog::expires_in_ms, [](int64_t one, int64_t other) { return std::min(one, other); });
  }
  return has_offsets ? total : Backlog();
}

}  // namespace pelton::cli
