// AcquiredReader: selects the acquired records from the batches that a ShareFetch response holds for one partition.
//
// Each acquired offset ends in one of three ways. It is returned as a record. It is acknowledged as a gap if intact
// batches show that it holds no record. Otherwise it is released, so that damage in transit cannot discard a record.
//
// The bytes are untrusted. One thread at a time uses a reader.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <vector>

#include "client/consumer/record_reader.h"
#include "client/share/acquisition.h"
#include "proto/messages/share_fetch.h"
#include "reactor/base/bytes.h"

namespace pelton::client::detail {

// What one poll() has read.
struct ShareReadout {
  PolledRecords polled;
  std::vector<int32_t> delivery_counts;  // It is parallel to the records.
  Acknowledgements skipped;              // These are the gaps and the releases of unreadable offsets.
};

class AcquiredReader {
 public:
  using Range = proto::ShareFetchResponse::AcquiredRecords;

  // Sorts the ranges. Returns false if a range is invalid or overlaps another.
  static bool normalize(std::span<Range> ranges);

  // `memory` keeps `records` alive. `ranges` has been normalized and is not empty.
  AcquiredReader(AcquisitionPtr source, std::shared_ptr<const void> memory, Bytes records,
                 std::span<const Range> ranges);

  // Appends records until `out` is full or none is left. An error concerns one batch, and the next call skips it.
  Error read(const ConsumerConfig& config, Decompressor& decompressor, ShareReadout& out);
  [[nodiscard]] bool finished() const { return next_ == ranges_.size(); }
  [[nodiscard]] int64_t next_offset() const { return finished() ? INT64_MAX : ranges_[next_].first_offset; }
  [[nodiscard]] const AcquisitionPtr& source() const { return source_; }

 private:
  void select(size_t first_record, ShareReadout& out);
  void skip_to(int64_t end, AcknowledgeType type, ShareReadout& out);
  Error fail(const Error& error, ShareReadout& out);

  AcquisitionPtr source_;
  std::shared_ptr<const void> memory_;
  RangeSummary unread_;
  std::optional<RecordReader> batch_;  // It reads a single batch, so that an error does not affect the following ones.
  std::vector<Range> ranges_;          // The range at `next_` shrinks from the front.
  size_t next_ = 0;
};

}  // namespace pelton::client::detail
