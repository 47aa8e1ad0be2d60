// Helpers for tests of merging, on a real or a simulated disk: keyed batches, whole rounds, and what a consumer sees.
#pragma once

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/records/batch_builder.h"
#include "storage/compaction/compaction.h"
#include "storage/log/core/log.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_reader.h"
#include "tests/unit/storage/renaming_steps.h"

namespace pelton::storage::test {

inline constexpr int64_t kKeyedTime = 1'700'000'000'000;

// A record that is more than 1 ms newer than a segment's first record rolls the segment.
inline LogConfig rolling_compacted_config() {
  LogConfig config;
  config.compact_policy = true;
  config.delete_policy = false;
  config.min_cleanable_dirty_ratio = 0;
  config.segment_ms = 1;
  config.index_interval_bytes = 100;
  return config;
}

inline std::vector<uint8_t> keyed_batch(const std::string& key, const std::optional<std::string>& value,
                                        int64_t timestamp, const proto::BatchOptions& options = {}) {
  proto::BatchBuilder builder(options);
  builder.append(timestamp, as_bytes(key), value ? std::optional(as_bytes(*value)) : std::nullopt);
  std::vector<uint8_t> bytes;
  EXPECT_TRUE(builder.build(bytes).has_value());
  return bytes;
}

inline proto::BatchOptions in_transaction(int64_t producer_id, int32_t sequence) {
  return {.producer_id = producer_id, .producer_epoch = 0, .base_sequence = sequence, .transactional = true};
}

inline std::vector<uint8_t> marker_batch(int64_t producer_id, proto::ControlType type, int64_t timestamp) {
  proto::BatchOptions options = in_transaction(producer_id, proto::kNoSequence);
  options.control = true;
  std::vector<uint8_t> bytes;
  proto::build_end_transaction_marker(options, timestamp, type, 0, bytes);
  return bytes;
}

struct RoundOutcome {
  bool was_due = false;
  Status status;
  uint64_t bytes_moved = 0;
  std::vector<UnreadableData> unreadable;
};

// Runs a round as the broker does. `between` is called after each step, when the shard would serve requests.
inline RoundOutcome run_round(ShardStorage& storage, Log& log, int64_t now_ms,
                              const std::function<void(Compaction&)>& between = {}) {
  using Step = Compaction::Step;
  LogPosition stable = log.reader().first_unstable(log.next_offset()).value_or(log.written_end());
  std::optional<CompactionPlan> plan = log.compaction().plan(now_ms, stable);
  if (!plan) return {};
  plan->max_key_bytes = size_t{1} << 16;
  Compaction round(std::move(*plan));
  Status status;
  for (Step step = Step::kMore; status && step != Step::kDone;) {
    step = round.run();
    if (step == Step::kRewritten) status = apply_step(storage, log, round, step);
    if (step == Step::kRewritten && !status && status.error().code == ENOENT) status = {};
    if (step == Step::kSwap) status = apply_step(storage, log, round, step);
    if (step == Step::kFailed) status = std::unexpected(round.error());
    if (between) between(round);
  }
  log.compaction().set_clean_end(round.clean_end());
  if (status && round.merges_everything()) log.compaction().note_merge_done();
  return {true, status, round.bytes_moved(), round.unreadable()};
}

// A read_committed consumer that starts at the log start.
class CommittedReader {
 public:
  CommittedReader(Log& log, FileSystem& files) : offset_(log.log_start_offset()) {
    while (offset_ < log.next_offset() && fetch(log, files)) ++fetches;
    EXPECT_EQ(offset_, log.next_offset());
  }

  std::map<std::string, std::string> values;
  int fetches = 0;

 private:
  bool fetch(Log& log, FileSystem& files) {
    auto slice = log.read(offset_, 1 << 24, log.written_end(), true);
    if (!slice || slice->length == 0) return false;
    auto aborted = log.aborted_transactions(offset_, *slice);
    std::vector<uint8_t> bytes(slice->length);
    if (!aborted || !files.pread(slice->file, bytes, slice->position)) return false;
    for (Bytes left = bytes; !left.empty();) {
      proto::BatchView batch(left);
      EXPECT_GE(batch.base_offset(), offset_);
      take(batch, *aborted);
      offset_ = batch.next_offset();
      left = left.subspan(batch.size());
    }
    return true;
  }

  void take(const proto::BatchView& batch, const std::vector<AbortedTransaction>& aborted) {
    bool is_aborted = std::ranges::any_of(aborted, [&](const AbortedTransaction& entry) {
      return entry.producer_id == batch.producer_id() && entry.first_offset <= batch.base_offset() &&
             batch.base_offset() <= entry.last_offset;
    });
    if (batch.control() || is_aborted) return;
    proto::RecordIterator records = batch.records();
    for (proto::RecordView record; records.next(record);) {
      Bytes key = record.key.value_or(Bytes());
      values.erase({key.begin(), key.end()});
      if (record.value) values[{key.begin(), key.end()}] = {record.value->begin(), record.value->end()};
    }
  }

  int64_t offset_;
};

inline std::set<std::string> files_ending_with(FileSystem& files, const std::string& directory,
                                               const std::string& suffix) {
  std::set<std::string> names;
  for (const DirectoryEntry& entry : files.list(directory).value_or(std::vector<DirectoryEntry>())) {
    if (entry.name.ends_with(suffix)) names.insert(entry.name);
  }
  return names;
}

}  // namespace pelton::storage::test
