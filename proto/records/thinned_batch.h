// ThinnedBatch: a batch written again with some of its records, as compaction does. Offsets, timestamps, producer,
// sequence and codec stay what they were; the header goes on covering the offsets of the records that went.
//
// With a delete horizon the batch remembers from when on its records without a value may go: bit 6 of the
// attributes, and the time in place of the base timestamp, which the records' deltas then count from.
// Any thread; the original outlives it.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "proto/records/batch.h"

namespace pelton::proto {

class ThinnedBatch {
 public:
  // `original` was validated. delete_horizon: a new one, in ms; nullopt: the batch keeps the one it has, or none.
  ThinnedBatch(const BatchView& original, std::optional<int64_t> delete_horizon);

  // A record of the original, in their order.
  void keep(const RecordView& record);
  // No record was kept, and the batch stands for its offsets alone: it is nobody's, and of no transaction.
  void forget_producer() { of_producer_ = false; }
  // Appends the batch to `out`: its header alone when no record was kept.
  Result<void, CompressionError> finish(std::vector<uint8_t>& out) const;

 private:
  BatchView original_;
  int64_t base_timestamp_;
  int64_t max_timestamp_ = kNoTimestamp;
  bool has_horizon_;
  bool of_producer_ = true;
  int32_t count_ = 0;
  std::vector<uint8_t> records_;
  std::vector<RecordHeader> headers_;  // of one record
};

}  // namespace pelton::proto
