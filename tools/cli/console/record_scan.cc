#include "tools/cli/console/record_scan.h"

#include <algorithm>

namespace pelton::cli::console {
namespace {

constexpr int64_t kMaxScanRecords = 100'000;
constexpr size_t kMaxScanBytes = 128 << 20;
constexpr std::chrono::seconds kMaxScanTime{10};

}  // namespace

void RecordScan::add_range(int32_t partition, int64_t low, int64_t high) {
  if (low >= high) return;
  ranges_[partition].low = low;
  ranges_[partition].high = high;
}

// A log can only be read forward, so a backward scan reads ever earlier windows. They start small because records may
// be large, and grow to cross the gaps of compaction. An unfinished window is wasted, so large ones stop growing.
Expected<std::vector<std::string>> RecordScan::run(const std::atomic<bool>& abandoned) {
  deadline_ = std::chrono::steady_clock::now() + kMaxScanTime;
  std::vector<std::string> page;
  for (int64_t width = backward_ ? 1 : INT64_MAX; !limited_;) {
    const int64_t before = records_;
    if (Error error = start_windows(width)) return error;
    if (reading_ == 0) break;
    if (Error error = read_windows(abandoned)) return error;
    page = merge();
    if (records_ - before < kMaxScanRecords / 32 && width < INT64_MAX / 8) width *= 8;
  }
  return page;
}

Error RecordScan::start_windows(int64_t width) {
  client::Consumer::Partitions partitions;
  for (auto& [partition, range] : ranges_) {
    // If a match of a partition is not on the page, the ones after it cannot be either.
    range.reading = range.low < range.high && range.shown == range.matches.size() && range.shown < limit_;
    range.window_start = std::max(range.low, range.high - width);
    if (range.reading) partitions.push_back({topic_, partition});
  }
  reading_ = partitions.size();
  if (partitions.empty()) return {};
  if (Error error = consumer_.assign(partitions)) return error;
  for (const client::TopicPartition& each : partitions) {
    if (Error error = consumer_.seek(each, ranges_[each.partition].window_start)) return error;
  }
  return consumer_.resume(partitions);
}

Error RecordScan::read_windows(const std::atomic<bool>& abandoned) {
  while (reading_ > 0) {
    limited_ = records_ >= kMaxScanRecords || bytes_ >= kMaxScanBytes || std::chrono::steady_clock::now() > deadline_ ||
               abandoned;
    if (limited_) break;
    const auto records = consumer_.poll(std::chrono::milliseconds(20));
    if (!records) return records.error();
    for (const client::ConsumerRecord& record : *records) inspect(record);
    for (auto& [partition, range] : ranges_) {
      if (Error error = range.reading ? advance(partition, range) : Error()) return error;
    }
  }
  return {};
}

void RecordScan::inspect(const client::ConsumerRecord& record) {
  Range& range = ranges_[record.partition];
  if (!range.reading || range.matches.size() >= limit_) return;
  if (record.offset < range.window_start || record.offset >= range.high) return;
  ++records_;
  bytes_ += record.key.value_or("").size() + record.value.value_or("").size() + record.encoded_headers.size();
  if (auto encoded = select_(record)) {
    (backward_ ? range.window : range.matches).push_back({record.offset, record.timestamp, std::move(*encoded)});
  }
  // One match beyond the page is enough for remaining() to return to the dropped ones.
  if (range.window.size() > limit_ + 1) range.window.pop_front();
  if (!backward_) range.low = record.offset + 1;
}

// The position also passes transaction markers, which poll() does not return.
Error RecordScan::advance(int32_t partition, Range& range) {
  if (range.matches.size() < limit_) {
    const auto position = consumer_.position({topic_, partition});
    if (!position) return position.error();
    if (!backward_) range.low = std::max(range.low, *position);
    if (*position < range.high) return {};
  }
  if (backward_) range.high = range.window_start;
  for (; !range.window.empty(); range.window.pop_back()) range.matches.push_back(std::move(range.window.back()));
  range.reading = false;
  --reading_;
  return consumer_.pause({{topic_, partition}});
}

std::vector<std::string> RecordScan::merge() {
  auto precedes = [&](const Match& a, const Match& b) {
    return backward_ ? a.timestamp > b.timestamp : a.timestamp < b.timestamp;
  };
  std::vector<std::string> page;
  for (auto& [partition, range] : ranges_) range.shown = 0;
  while (page.size() < limit_) {
    Range* best = nullptr;
    for (auto& [partition, range] : ranges_) {
      if (range.shown == range.matches.size()) continue;
      if (best == nullptr || precedes(range.matches[range.shown], best->matches[best->shown])) best = &range;
    }
    if (best == nullptr) break;
    page.push_back(best->matches[best->shown++].encoded);
  }
  return page;
}

client::Consumer::Offsets RecordScan::remaining() const {
  client::Consumer::Offsets offsets;
  for (const auto& [partition, range] : ranges_) {
    if (range.shown < range.matches.size()) {
      offsets[{topic_, partition}] = range.matches[range.shown].offset + (backward_ ? 1 : 0);
    } else if (range.low < range.high) {
      offsets[{topic_, partition}] = backward_ ? range.high : range.low;
    }
  }
  return offsets;
}

}  // namespace pelton::cli::console
