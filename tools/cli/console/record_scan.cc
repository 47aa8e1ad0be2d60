#include "tools/cli/console/record_scan.h"

#include <algorithm>
#include <utility>

namespace pelton::cli::console {
namespace {

constexpr int64_t kMaxScanRecords = 100'000;
constexpr size_t kMaxScanBytes = 128 << 20;
// A page can start only when every partition has given a record, so the first result of each partition is free up to
// this total. The allowance is shared, because a batch cannot be fetched in part, and may have several MiB.
constexpr size_t kMaxFreeBytes = 256 << 20;
constexpr std::chrono::seconds kMaxScanTime{10};
// The end of the budget can waste the windows of one plan, so a plan gets only a part of it.
constexpr int kPlansPerBudget = 4;

}  // namespace

Expected<RecordMerge::Page> RecordScan::run(RecordMerge& merge, const std::atomic<bool>& abandoned) {
  deadline_ = std::chrono::steady_clock::now() + kMaxScanTime;
  while (!spent() && !abandoned) {
    RecordMerge::Windows windows = merge.plan(kMaxScanRecords / kPlansPerBudget, kMaxScanBytes / kPlansPerBudget);
    if (windows.empty()) break;
    if (Error error = read(windows, abandoned)) return error;
    merge.add(std::move(windows));
  }
  return merge.page();
}

// Compression can make the inspected bytes exceed the fetched ones.
bool RecordScan::spent() const {
  return records_ >= kMaxScanRecords || std::max(fetched_bytes_, inspected_bytes_) >= kMaxScanBytes ||
         std::chrono::steady_clock::now() > deadline_;
}

Error RecordScan::read(RecordMerge::Windows& windows, const std::atomic<bool>& abandoned) {
  Requests requests;
  for (auto& [partition, window] : windows) {
    if (Error error = fill(partition, window, requests)) return error;
  }
  for (size_t awaited = 0; awaited + requests.size() > 0 && !spent() && !abandoned;) {
    awaited += requests.size();
    if (Error error = fetcher_.request(std::exchange(requests, {}))) return error;
    const auto results = fetcher_.take(std::chrono::milliseconds(20));
    if (!results) return results.error();
    awaited -= results->size();
    for (const FetchedBatches& batches : *results) {
      RecordMerge::Window& window = windows.at(batches.partition.partition);
      if (Error error = inspect(batches, window)) return error;
      keep(batches);
      if (Error error = fill(batches.partition.partition, window, requests)) return error;
    }
  }
  return {};
}

Error RecordScan::fill(int32_t partition, RecordMerge::Window& window, Requests& requests) {
  while (!window.complete() && !spent()) {
    const auto kept = kept_.upper_bound({partition, window.read_end});
    if (kept != kept_.end() && kept->first.first == partition && kept->second.first_offset <= window.read_end) {
      if (Error error = inspect(kept->second, window)) return error;
      continue;
    }
    const Density last = densities_[partition];
    const int64_t missing =
        std::min({window.high - window.read_end, window.max_records - std::ssize(window.records), kMaxScanRecords});
    const size_t bytes = last.bytes * static_cast<size_t>(missing) / static_cast<size_t>(last.offsets);
    requests[{topic_, partition}] = {window.read_end, bytes};
    break;
  }
  return {};
}

void RecordScan::keep(const FetchedBatches& batches) {
  if (batches.bytes == 0) return;
  const int32_t partition = batches.partition.partition;
  Density& density = densities_[partition];
  const size_t free_bytes = density.bytes > 0 ? 0 : std::min(batches.bytes, kMaxFreeBytes - free_bytes_);
  free_bytes_ += free_bytes;
  fetched_bytes_ += batches.bytes - free_bytes;
  density = {batches.bytes, batches.next_offset - batches.first_offset};
  kept_bytes_ += batches.bytes;
  if (kept_bytes_ <= kMaxScanBytes) kept_.insert_or_assign({partition, batches.next_offset}, batches);
}

Error RecordScan::inspect(const FetchedBatches& batches, RecordMerge::Window& window) {
  // The offsets without a record, such as transaction markers, count as read too.
  int64_t read_end = std::min(batches.next_offset, window.high);
  Error error = fetcher_.read(batches, window.read_end, [&](const client::ConsumerRecord& record) {
    if (record.offset >= window.high) return false;
    const size_t bytes =
        record.key.value_or("").size() + record.value.value_or("").size() + record.encoded_headers.size();
    ++records_;
    inspected_bytes_ += bytes;
    window.records.push_back({record.offset, record.timestamp, bytes, select_(record)});
    if (!window.complete() && !spent()) return true;
    read_end = record.offset + 1;
    return false;
  });
  window.read_end = read_end;
  return error;
}

}  // namespace pelton::cli::console
