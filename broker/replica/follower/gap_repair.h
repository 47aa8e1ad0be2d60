// GapRepair copies the offsets of a log's missing segments from its leader (docs/design/replicas.md#missing-segments).
//
// Nothing that the replica has is discarded, so two replicas with different gaps repair each other. Batches whose
// meaning depends on the rest of the log cannot be inserted like that, and need a refill.
//
// FollowedPartition owns it. A job in flight does not refer to the object, so it may be destroyed at any time.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "broker/replica/partition/partition.h"
#include "storage/dir/gap_fill.h"
#include "storage/file/directory_work.h"

namespace pelton::broker {

class GapRepair {
 public:
  // The partition must have a gap.
  explicit GapRepair(Partition& partition);

  // Returns the offset to fetch next, or nothing if the leader has been asked for every gap.
  [[nodiscard]] std::optional<int64_t> next_offset() const;
  // Takes the leader's batches from next_offset() on. Returns false if the replica has to be refilled instead.
  bool take(Bytes records, int64_t high_watermark);
  // Gives up the missing offsets below `offset`, because the leader does not have them.
  void skip_to(int64_t offset);

  // Returns the job that writes the batches of the last take(), or commits all files if next_offset() is empty.
  storage::DirectoryWork::Work next_job();
  [[nodiscard]] bool has_batches() const { return has_batches_; }
  [[nodiscard]] bool leader_lacked_offsets() const { return lacked_; }

 private:
  [[nodiscard]] bool can_insert(const proto::BatchView& batch) const;

  Partition& partition_;
  std::shared_ptr<storage::GapFill> files_;
  int64_t cursor_ = 0;
  int64_t gap_begin_ = 0;
  std::vector<uint8_t> taken_;
  bool has_batches_ = false;
  bool lacked_ = false;
};

}  // namespace pelton::broker
