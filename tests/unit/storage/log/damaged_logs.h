// Shared by the tests of damaged indexes and unknown formats: a log of several segments, and a view of its files.
#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <string>
#include <vector>

#include "storage/segment/segment.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::test {

inline constexpr int64_t kFirstTimestamp = 1'700'000'000'000;
inline constexpr int64_t kBatchesPerSegment = 10;
inline constexpr int64_t kLogEnd = 4 * kBatchesPerSegment;

inline LogConfig ten_batches_per_segment() {
  LogConfig config;
  config.segment_bytes = static_cast<int32_t>(make_batch({.value_bytes = 100}).size() * kBatchesPerSegment);
  config.index_interval_bytes = 200;
  config.retention_ms = 60'000;
  return config;
}

// The batch at offset N has one record with the timestamp kFirstTimestamp + N.
inline void fill_four_segments(Harness& harness) {
  for (int64_t offset = 0; offset < kLogEnd; ++offset) {
    harness.append({.value_bytes = 100, .timestamp = kFirstTimestamp + offset});
  }
  harness.settle();
}

inline std::string file_of(const Harness& harness, int64_t base_offset, const char* suffix) {
  return harness.partition(segment_file_name(base_offset, suffix));
}

// It omits the report that a refusal adds.
inline std::map<std::string, std::string> partition_contents(const Harness& harness) {
  std::map<std::string, std::string> contents;
  for (const auto& entry : std::filesystem::directory_iterator(harness.partition(""))) {
    contents[entry.path().filename()] = read_all(entry.path());
  }
  contents.erase(kLossReport);
  return contents;
}

// Runs retention the way the broker does, and returns the number of steps.
inline int run_retention(Harness& harness, int64_t now_ms) {
  for (int steps = 1;; ++steps) {
    harness.log->look_at_retention(now_ms, harness.log->next_offset());
    if (harness.log->apply_retention(now_ms, harness.log->next_offset()) == 0) return steps;
    harness.turn();
  }
}

// The base offset of the first batch that a fetch at `offset` gets, or -1.
inline int64_t fetched_offset(Harness& harness, int64_t offset) {
  std::string bytes = harness.read_bytes(offset, 1);
  return bytes.empty() ? -1 : proto::BatchView(as_bytes(bytes)).base_offset();
}

// Returns what `action` logs.
template <class Action>
std::string logged_by(Action action) {
  testing::internal::CaptureStderr();
  action();
  return testing::internal::GetCapturedStderr();
}

}  // namespace pelton::storage::test
