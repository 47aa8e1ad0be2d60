// LogReader looks up batches by offset, timestamp and transaction. It is a temporary view of a log, and never returns
// bytes beyond the written end. log.h describes the methods that Log has too.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "storage/format/transaction_index.h"
#include "storage/log/core/log.h"
#include "storage/segment/segment.h"
#include "storage/segment/timestamp_search.h"

namespace pelton::storage {

class SegmentList;  // segment_list.h

class LogReader {
 public:
  struct Found {
    Segment* segment = nullptr;  // It is null if there is no such batch.
    BatchPlace place;
    uint64_t intact_end = UINT64_MAX;
  };
  using VisitBatch = bool (*)(void* visitor, Bytes batch);
  using Search = Result<std::optional<TimestampSearch>, proto::ErrorCode>;

  explicit LogReader(Log::Parts& log) : log_(log) {}

  [[nodiscard]] const SegmentList& segments() const;
  // With `checked_bytes`, the batch and that many bytes are checked for a client (read_check.h).
  Result<Found> find_batch(int64_t offset, std::optional<uint32_t> checked_bytes = std::nullopt);
  Result<FileSlice, proto::ErrorCode> read(int64_t offset, uint32_t max_bytes, const LogPosition& upper,
                                           bool first_batch_whole, bool needed);
  // Lowers the limit of a read as far as the index shows that it still covers the batches with these offsets.
  uint32_t limit_to_offsets(uint32_t max_bytes, int64_t first_offset, int64_t last_offset);
  // Returns whether the last check has found the batch at `offset` readable but damaged. It does no I/O.
  [[nodiscard]] bool is_corrupt(int64_t offset) const;
  std::optional<LogPosition> position_of(int64_t offset);
  Status visit_batches(int64_t from_offset, void* visitor, VisitBatch visit);
  // These two find what has to be searched, which a file thread then does (timestamp_search.h). The first returns the
  // next segment that ends after the offset `searched_to` and may hold the first record at or after `timestamp` and
  // before `upper`, if there is one. The errors are kKafkaStorageError and kCorruptMessage.
  Search search_timestamp(int64_t timestamp, const LogPosition& upper, int64_t searched_to = -1);
  // Returns the batch that has the largest timestamp before `upper`.
  Search search_max_timestamp(const LogPosition& upper);
  // Returns where the oldest transaction begins that is open, or whose end is not below `high_watermark`, but no
  // position before the log start. The high watermark must not go back from call to call.
  std::optional<LogPosition> first_unstable(int64_t high_watermark);
  // Without `upper`, the range ends with the slice.
  Result<std::vector<AbortedTransaction>, proto::ErrorCode> aborted_transactions(
      int64_t offset, const FileSlice& slice, std::optional<int64_t> upper = std::nullopt);
  // Returns the result of a lookup whose read has failed, and calls LogObserver::on_read_failed where it applies.
  std::unexpected<proto::ErrorCode> unreadable(SysError error);
  std::unexpected<proto::ErrorCode> unreadable(const Segment& segment, SysError error);
  // Returns the error of a read near `offset`, after reporting it if it shows new damage in a replicated log.
  std::unexpected<SysError> suspect(const Segment& segment, int64_t offset, SysError error);

 private:
  Result<bool> visit_segment(size_t index, int64_t from, void* visitor, VisitBatch visit);
  void copy_from_tail(FileSlice& slice, bool needed);
  uint64_t readable_end(const Segment& segment, const LogPosition& upper) const;
  Result<int64_t> upper_bound_of(size_t index, uint64_t position);
  Result<TimestampSearch, proto::ErrorCode> make_search(Segment& segment, uint64_t position, uint64_t end,
                                                        int64_t timestamp);

  Log::Parts& log_;
};

}  // namespace pelton::storage
