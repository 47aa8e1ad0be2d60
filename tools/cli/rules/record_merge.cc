#include "tools/cli/rules/record_merge.h"

#include <algorithm>

namespace pelton::cli {
namespace {

constexpr int64_t kWindowGrowth = 8;
constexpr int64_t kMaxWindowWidth = int64_t{1} << 40;
constexpr size_t kMinWindowsPerPlan = 64;

}  // namespace

void RecordMerge::add_range(int32_t partition, Range range) {
  if (range.low < range.high) partitions_[partition] = {.unread = range};
}

std::vector<RecordMerge::Place> RecordMerge::first_matches() const {
  std::vector<Place> places;
  for (const auto& [id, partition] : partitions_) {
    const size_t count = std::min(limit_, partition.matches.size());
    for (size_t i = 0; i < count; ++i) places.emplace_back(partition.matches[i].rank, id);
  }
  std::ranges::sort(places);
  places.resize(std::min(limit_, places.size()));
  return places;
}

std::vector<RecordMerge::Place> RecordMerge::open_bounds() const {
  const std::vector<Place> matches = first_matches();
  std::vector<Place> bounds;
  for (const auto& [id, partition] : partitions_) {
    const Place bound{partition.unread.bound, id};
    if (partition.unread.low >= partition.unread.high) continue;
    if (matches.size() < limit_ || bound < matches.back()) bounds.push_back(bound);
  }
  std::ranges::sort(bounds);
  return bounds;
}

// A partition without a bound, or in a gap, holds up the page, so each such partition first contributes a record. After
// that, only the partitions with the lowest bounds are read. Windows start small because records may be large.
RecordMerge::Windows RecordMerge::plan(int64_t records, size_t bytes) {
  std::vector<Place> bounds = open_bounds();
  if (bounds.empty()) return {};
  auto is_known = [&](const Place& bound) {
    const Partition& partition = partitions_.at(bound.second);
    return bound.first != kNoBound && (partition.last_width == 0 || partition.last_records > 0);
  };
  const bool probing = !std::ranges::all_of(bounds, is_known);
  if (probing) {
    std::erase_if(bounds, is_known);
    window_records_ = std::max<int64_t>(window_records_, 1);
  } else {
    bounds.resize(std::min(bounds.size(), std::max(limit_, kMinWindowsPerPlan)));
    const auto fitting = static_cast<int64_t>(bytes / (1 + bytes_ / std::max<size_t>(records_, 1)));
    const int64_t share = std::min(records, fitting) / std::ssize(bounds);
    window_records_ = std::max<int64_t>(1, std::min(window_records_ * kWindowGrowth, share));
  }
  Windows windows;
  for (const auto& [bound, id] : bounds) windows[id] = next_window(partitions_.at(id), probing ? 1 : window_records_);
  return windows;
}

// A log can only be read forward, so a backward merge reads ever earlier windows. Their width follows the density of
// the last one, to cross the gaps of compaction and of aborted transactions.
RecordMerge::Window RecordMerge::next_window(const Partition& partition, int64_t records) const {
  const Range& unread = partition.unread;
  if (!backward_) return {.low = unread.low, .high = unread.high, .max_records = records};
  int64_t width = partition.last_width * kWindowGrowth;
  if (partition.last_records > 0) width = std::min(width, partition.last_width * records / partition.last_records);
  width = std::clamp(width, records, kMaxWindowWidth);
  return {.low = std::max(unread.low, unread.high - width), .high = unread.high, .max_records = INT64_MAX};
}

void RecordMerge::add(Windows windows) {
  for (auto& [id, window] : windows) {
    Partition& partition = partitions_.at(id);
    Range& unread = partition.unread;
    if (backward_) {
      // The missing end of an incomplete window comes first on the page, so its start is of no use.
      if (!window.complete()) continue;
      std::ranges::reverse(window.records);
      unread.high = window.low;
      partition.last_width = window.high - window.low;
      partition.last_records = std::ssize(window.records);
    } else {
      unread.low = window.read_end;
    }
    for (Record& record : window.records) {
      ++records_;
      bytes_ += record.bytes;
      // The complement reverses the order of timestamps, and cannot overflow as a negation can.
      unread.bound = std::max({unread.bound, kNoBound + 1, backward_ ? ~record.timestamp : record.timestamp});
      if (record.encoded) partition.matches.push_back({record.offset, unread.bound, std::move(*record.encoded)});
    }
  }
}

RecordMerge::Page RecordMerge::page() const {
  Page page;
  const std::vector<Place> bounds = open_bounds();
  std::map<int32_t, size_t> shown;
  for (const Place& place : first_matches()) {
    if (!bounds.empty() && bounds.front() < place) break;
    page.items.push_back(partitions_.at(place.second).matches[shown[place.second]++].encoded);
  }
  for (const auto& [id, partition] : partitions_) {
    Range range = partition.unread;
    if (shown[id] < partition.matches.size()) {
      const Match& next = partition.matches[shown[id]];
      (backward_ ? range.high : range.low) = next.offset + (backward_ ? 1 : 0);
      range.bound = next.rank;
    }
    if (range.low < range.high) page.remaining[id] = range;
  }
  for (const auto& [bound, id] : bounds) page.unread.push_back(id);
  std::ranges::sort(page.unread);
  return page;
}

}  // namespace pelton::cli
