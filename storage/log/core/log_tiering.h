// LogTiering holds what a log knows about its copy in the object store, and prepares the uploads of its segments.
//
// Its offsets change only through its events. Neither a load nor retention moves the log start past records that are
// only in the store, whatever the configuration is. That takes Log::set_log_start_offset().
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>

#include "storage/log/core/log.h"

namespace pelton::storage {

struct DerivedSnapshot;  // segment_upload.cc
struct SegmentUpload;    // segment_upload.h

struct ClosedSegment {
  int64_t base_offset = 0;
  int64_t end_offset = 0;  // It is the base offset of the next segment.
  uint64_t size = 0;
};

class LogTiering {
 public:
  explicit LogTiering(Log::Parts& log) : log_(log) {}

  // The store has all local records below this offset. It is -1 after a load or a truncation.
  [[nodiscard]] int64_t remote_end() const { return remote_end_; }
  // Returns the end of the closed segments that Log::look_at_retention() has found beyond the total retention, or 0. It
  // looks only while no older record is in the store, and leaves it to the leader to raise the log start.
  [[nodiscard]] int64_t expired_end() const { return expired_end_; }
  // Local retention drops the uploaded segments below this offset, because the store has records that they lack.
  [[nodiscard]] int64_t superseded_end() const { return superseded_end_; }
  // Returns whether a single node lacks the segment with this offset, and the store has it or may have it.
  [[nodiscard]] bool may_replace_missing(int64_t offset) const;

  // It is ignored during a truncation.
  void on_found_in_store(int64_t end_offset);
  // The metadata lists copies up to here, which may not have been confirmed yet.
  void on_listed_in_store(int64_t end_offset) { listed_end_ = end_offset; }
  void on_retention_scanned(int64_t expired_end) { expired_end_ = expired_end; }
  // No replica can supply these offsets. Returns true if nothing is lost, because the store has their segments.
  [[nodiscard]] bool on_local_loss(OffsetRange offsets);
  void on_config_changed();
  void on_truncation();
  void on_segment_repaired() { derived_snapshot_.reset(); }

  // The rest is defined in segment_upload.cc.

  // Returns the first segment that ends after `offset`, if it is closed and synced. It does no I/O. An empty segment
  // stands for missing ones.
  [[nodiscard]] std::optional<ClosedSegment> closed_segment(int64_t offset) const;
  // Returns the size of the segments that end after `offset`, including the active one.
  [[nodiscard]] uint64_t size_from(int64_t offset) const;
  // Returns the time from which the age of the segment that holds `offset` counts, according to its time index. It is
  // a lookup (cold_read.h).
  Result<int64_t> segment_time_ms(int64_t offset);
  // Verifies a segment from closed_segment() and builds its indexes on a file thread. `done` runs later, even if the
  // log has been truncated or destroyed by then. EBADMSG means that the segment is damaged or that records are missing.
  void prepare_upload(const ClosedSegment& segment, std::move_only_function<void(Result<SegmentUpload>)> done);

 private:
  Log::Parts& log_;
  int64_t remote_end_ = -1;
  int64_t listed_end_ = INT64_MAX;
  int64_t expired_end_ = 0;
  int64_t superseded_end_ = 0;
  // It saves the next upload a replay from the start if the segments have no producer snapshots.
  std::shared_ptr<DerivedSnapshot> derived_snapshot_;
};

}  // namespace pelton::storage
