#include "tools/cli/rules/group_lag.h"

#include <algorithm>

#include "broker/core/common/readable_range.h"

namespace pelton::cli {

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
  }
}

std::optional<int64_t> GroupProgress::total_lag(std::optional<std::string_view> topic) const {
  std::optional<int64_t> total;
  for (const auto& [partition, state] : partitions) {
    if (topic && partition.topic != *topic) continue;
    // A broker reports no start offset for an offline partition, even if the share group has one.
    if (is_share_group(description) && !state.end) return std::nullopt;
    if (!state.committed) continue;
    if (!state.lag) return std::nullopt;
    const int64_t sum = total.value_or(0);
    total = sum + std::clamp<int64_t>(*state.lag, 0, INT64_MAX - sum);
  }
  return total;
}

}  // namespace pelton::cli
