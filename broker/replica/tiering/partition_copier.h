// PartitionCopier chooses the segments that a leader uploads. Several may be in flight, and they finish in order.
#pragma once

#include <cstdint>
#include <list>
#include <vector>

#include "broker/replica/partition/partition.h"
#include "broker/replica/tiering/segment_copy.h"
#include "storage/log/core/log_tiering.h"
#include "storage/log/read/disk_lookups.h"

namespace pelton::broker {

class PartitionCopier {
 public:
  explicit PartitionCopier(TieringTarget& target);

  // Returns whether it has started a further upload. The store has the local records below `remote_end`.
  bool start(Partition& partition, int64_t remote_end);
  // Returns whether the log has the very segment that the copy was made of.
  static bool has_source_of(const storage::Log& log, const storage::RemoteSegment& copy);
  // Returns whether it has started to write the objects of such a copy again. It waits for the uploads in flight.
  bool rewrite(storage::Log& log, const storage::RemoteSegment& copy);
  // Lets the oldest upload finish, and drops those that have ended. Returns the abandoned ones.
  std::vector<storage::RemoteSegment> advance();
  void cancel();
  // Cancels the uploads if the oldest one has only deleted records.
  void cancel_below(int64_t log_start);

  [[nodiscard]] bool idle() const { return copies_.empty() && !reading_; }

 private:
  bool is_due(Partition& partition, const storage::ClosedSegment& segment);
  void on_read();
  void on_backoff() { target_.wake(); }

  TieringTarget& target_;
  std::list<SegmentCopy> copies_;
  int failures_ = 0;
  bool reading_ = false;
  storage::DiskLookups lookups_;
  Timer backoff_ = Timer::bind<&PartitionCopier::on_backoff>(this);
};

}  // namespace pelton::broker
