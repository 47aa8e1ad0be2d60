#include "tools/cli/console/record_scan.h"

#include <algorithm>
#include <map>

namespace pelton::cli::console {
namespace {

constexpr int64_t kMaxScanRecords = 100'000;
constexpr size_t kMaxScanBytes = 128 << 20;
constexpr std::chrono::seconds kMaxScanTime{10};
// The end of the budget can waste the windows of one plan, so a plan gets only a part of it.
constexpr int kPlansPerBudget = 4;

}  // namespace

Expected<RecordMerge::Page> RecordScan::run(RecordMerge& merge, const std::atomic<bool>& abandoned) {
  deadline_ = std::chrono::steady_clock::now() + kMaxScanTime;
  while (!spent() && !abandoned) {
    RecordMerge::Windows windows = merge.plan(kMaxScanRecords / kPlansPerBudget, kMaxScanBytes / kPlansPerBudget);
    if (windows.empty()) break;
    if (Error error = start(windows)) return error;
    if (Error error = read(windows, abandoned)) return error;
    merge.add(std::move(windows));
  }
  return merge.page();
}

bool RecordScan::spent() const {
  return records_ >= kMaxScanRecords || bytes_ >= kMaxScanBytes || std::chrono::steady_clock::now() > deadline_;
}

Error RecordScan::start(const RecordMerge::Windows& windows) {
  client::Consumer::Partitions partitions;
  for (const auto& [partition, window] : windows) partitions.push_back({topic_, partition});
  if (Error error = consumer_.assign(partitions)) return error;
  for (const auto& [partition, window] : windows) {
    if (Error error = consumer_.seek({topic_, partition}, window.low)) return error;
  }
  return consumer_.resume(partitions);
}

Error RecordScan::read(RecordMerge::Windows& windows, const std::atomic<bool>& abandoned) {
  std::map<int32_t, RecordMerge::Window*> reading;
  for (auto& [partition, window] : windows) reading[partition] = &window;
  while (!reading.empty() && !spent() && !abandoned) {
    const auto records = consumer_.poll(std::chrono::milliseconds(20));
    if (!records) return records.error();
    for (const client::ConsumerRecord& record : *records) {
      if (const auto found = reading.find(record.partition); found != reading.end()) inspect(record, *found->second);
    }
    client::Consumer::Partitions finished;
    for (const auto& [partition, window] : reading) {
      if (!window->complete()) {
        // The position also passes transaction markers, which poll() does not return.
        const auto position = consumer_.position({topic_, partition});
        if (!position) return position.error();
        window->read_end = std::clamp(*position, window->read_end, window->high);
      }
      if (window->complete()) finished.push_back({topic_, partition});
    }
    for (const client::TopicPartition& each : finished) reading.erase(each.partition);
    if (Error error = finished.empty() ? Error() : consumer_.pause(finished)) return error;
  }
  return {};
}

void RecordScan::inspect(const client::ConsumerRecord& record, RecordMerge::Window& window) {
  if (window.complete() || record.offset < window.read_end || record.offset >= window.high) return;
  const size_t bytes =
      record.key.value_or("").size() + record.value.value_or("").size() + record.encoded_headers.size();
  ++records_;
  bytes_ += bytes;
  window.records.push_back({record.offset, record.timestamp, bytes, select_(record)});
  window.read_end = record.offset + 1;
}

}  // namespace pelton::cli::console
