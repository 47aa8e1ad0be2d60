// CopyConfirmer finds a segment's objects in this replica's own store before local retention deletes the segment.
//
// It waits until the segment is due, because the store may change between an upload and the deletion. It checks one
// copy at a time, and must live until it is idle().
//
// It reads the manifest and the last byte of the other two objects, which proves their presence and length.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>

#include "broker/replica/tiering/tiering_context.h"
#include "storage/log/core/log.h"
#include "storage/remote/object_names.h"

namespace pelton::broker {

class CopyConfirmer {
 public:
  explicit CopyConfirmer(TieringTarget& target) : target_(target) {}

  // The metadata has copies of the local records below `recorded_end`. Returns the end of the confirmed ones.
  int64_t update(Partition& partition, int64_t recorded_end);
  // Returns whether it has started a confirmation.
  bool start(Partition& partition);

  // Returns the finished copy whose objects are missing or damaged, or null.
  [[nodiscard]] const storage::RemoteSegment* lost_copy() const;
  void forget_lost_copy() { lost_.reset(); }
  [[nodiscard]] bool idle() const { return !copy_; }

 private:
  [[nodiscard]] bool is_due(Partition& partition, const storage::RemoteSegment& copy) const;
  void keep_aside(const storage::Log& log);
  void read_last_byte(storage::ObjectKind kind, uint64_t size);
  void fail(const storage::StoreError& error);
  void succeed();
  void end();

  TieringTarget& target_;
  std::pair<uint32_t, uint32_t> log_version_;
  int64_t recorded_end_ = -1;
  int64_t confirmed_end_ = -1;
  uint64_t valid_until_ns_ = 0;
  std::optional<storage::RemoteSegment> copy_;  // Its confirmation is in flight.
  int64_t pending_end_ = -1;                    // That confirmation extends `confirmed_end_` to here.
  std::optional<uint64_t> failed_round_;
  std::optional<Uuid> lost_;
  Absence absence_;
};

}  // namespace pelton::broker
