#include "broker/coordinator/share_state/state_ranges.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace pelton::broker::share_state {

using share::DeliveryState;
using share::StateBatch;

namespace {

std::pair<int16_t, DeliveryState> rank_of(const StateBatch& batch) { return {batch.delivery_count, batch.state}; }

bool overlaps_or_follows(const StateBatch& first, const StateBatch& second) {
  return first.last_offset >= second.first_offset;
}

}  // namespace

bool is_valid_batch(const StateBatch& batch) {
  return batch.first_offset >= 0 && batch.first_offset <= batch.last_offset && batch.last_offset < INT64_MAX &&
         batch.delivery_count >= 0 && batch.state >= DeliveryState::kAvailable &&
         batch.state <= DeliveryState::kArchived;
}

void StateRanges::merge(std::span<const StateBatch> batches, int64_t start_offset) {
  ranges_.erase(ranges_.begin(), ranges_.lower_bound(start_offset));
  if (!ranges_.empty()) {
    StateBatch& first = ranges_.begin()->second;
    first.first_offset = std::max(first.first_offset, start_offset);
  }
  std::vector<StateBatch> disjoint;
  if (!std::ranges::all_of(batches, is_valid_batch) ||
      std::ranges::adjacent_find(batches, overlaps_or_follows) != batches.end()) {
    // In ascending rank, each batch replaces all that it covers. Any other order can take quadratic time.
    std::ranges::copy_if(batches, std::back_inserter(disjoint), is_valid_batch);
    std::ranges::sort(disjoint, {}, rank_of);
    StateRanges combined;
    for (const StateBatch& batch : disjoint) combined.overlay(batch);
    disjoint = combined.batches();
    batches = disjoint;
  }
  for (StateBatch batch : batches) {
    batch.first_offset = std::max(batch.first_offset, start_offset);
    if (batch.first_offset <= batch.last_offset) overlay(batch);
  }
}

std::vector<StateBatch> StateRanges::batches() const {
  std::vector<StateBatch> batches;
  batches.reserve(ranges_.size());
  for (const auto& [last_offset, range] : ranges_) batches.push_back(range);
  return batches;
}

void StateRanges::overlay(StateBatch batch) {
  split_at(batch.last_offset + 1);
  auto at = split_at(batch.first_offset);
  for (; batch.first_offset <= batch.last_offset; ++at) {
    if (at == ranges_.end() || at->second.first_offset > batch.first_offset) {
      StateBatch gap = batch;
      if (at != ranges_.end()) gap.last_offset = std::min(gap.last_offset, at->second.first_offset - 1);
      at = ranges_.emplace_hint(at, gap.last_offset, gap);
    } else if (rank_of(at->second) < rank_of(batch)) {
      at->second.state = batch.state;
      at->second.delivery_count = batch.delivery_count;
    }
    batch.first_offset = at->first + 1;
    absorb_previous(at);
  }
  if (at != ranges_.end()) absorb_previous(at);
}

StateRanges::Ranges::iterator StateRanges::split_at(int64_t offset) {
  auto at = ranges_.lower_bound(offset);
  if (at == ranges_.end() || at->second.first_offset >= offset) return at;
  StateBatch front = at->second;
  front.last_offset = offset - 1;
  at->second.first_offset = offset;
  ranges_.emplace_hint(at, front.last_offset, front);
  return at;
}

void StateRanges::absorb_previous(Ranges::iterator range) {
  if (range == ranges_.begin()) return;
  auto previous = std::prev(range);
  if (previous->first + 1 != range->second.first_offset || rank_of(previous->second) != rank_of(range->second)) return;
  range->second.first_offset = previous->second.first_offset;
  ranges_.erase(previous);
}

}  // namespace pelton::broker::share_state
