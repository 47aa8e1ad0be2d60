// RangeCopy decides which batches of another replica may take the place of one missing or damaged range of a log.
//
// An offset with the same leader epoch holds the same record on every replica. Compaction removes records at different
// times on each replica, though. A compacted range is therefore accepted only if it has exactly the size of the lost
// bytes, or if nothing has been removed from it or after it. A deleted value could otherwise return, or a tombstone or
// a transaction marker could be lost.
//
// A compacted range must also leave no gap at the end of its segment, because recovery could take that gap for a lost
// tail and delete all later segments.
//
// A load without a current leader-epoch-checkpoint misses the epochs that begin inside a range. A replica may supply
// them if its batches continue into the epoch that follows the range. That epoch's leader has supplied both logs, so
// they have the same records up to there. The log is then loaded again, which lists the missing epochs.
//
// The class does no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "storage/format/leader_epochs.h"
#include "storage/log/core/log.h"

namespace pelton::storage {

enum class CopyProgress : uint8_t {
  kMore,      // The same replica should be asked for next_offset().
  kComplete,  // Nothing more is needed, or nothing more fits into the new segment.
  kLacks,     // The replica has no valid batch for next_offset().
  kDiffers,   // The replica's batches do not fit into this log, so only a refill can use them.
};

class RangeCopy {
 public:
  struct Target {
    OffsetRange offsets;
    int64_t min_base_offset = 0;         // It is below the range if the log may start inside a batch.
    std::optional<uint64_t> lost_bytes;  // It is unset for missing segments.
    uint64_t segment_bytes = 0;          // This limits the copy of missing segments.
    bool may_skip = false;               // The copy may begin later than the range.
    bool compacted = false;
    bool dense_after = false;   // Compaction has removed no record after the missing segments.
    bool ends_segment = false;  // A shorter copy would leave a gap, which a load takes for a lost segment.
  };

  explicit RangeCopy(const Target& target) : target_(target), next_offset_(target.offsets.begin) {}

  // Takes the batches of a fetch at next_offset().
  CopyProgress take(Bytes records, const LeaderEpochs& epochs);
  // Drops the batches that only their own replica could have confirmed. Call it when that replica has no more.
  void end_source();
  // Continues the copy with placeholders up to `end`, or as far as they fit. A copy of missing segments ends with them.
  void give_up(int64_t end, const LeaderEpochs& epochs);

  // Returns the batches that were accepted since the last call. They are the last of the copy's size() bytes.
  std::vector<uint8_t> release_batches() { return std::exchange(batches_, {}); }
  [[nodiscard]] uint64_t size() const { return size_; }
  [[nodiscard]] int64_t first_offset() const { return first_offset_; }
  [[nodiscard]] int64_t next_offset() const { return next_offset_; }
  [[nodiscard]] bool complete() const { return complete_; }
  // If take() has returned kLacks, the replica may have the records of the range from this later offset on.
  [[nodiscard]] std::optional<int64_t> resume_offset() const { return resume_offset_; }
  // Returns whether a leader epoch begins in the copy that the log lists later or not at all.
  [[nodiscard]] bool adds_epochs() const { return adds_epochs_; }

 private:
  CopyProgress take_batch(const proto::BatchView& batch, const LeaderEpochs& epochs);
  bool take_epoch(const proto::BatchView& batch, const LeaderEpochs& epochs);
  [[nodiscard]] std::optional<int64_t> find_resume_offset(Bytes records) const;
  [[nodiscard]] CopyProgress at_end() const;
  [[nodiscard]] CopyProgress mismatch() const;
  [[nodiscard]] bool needs_same_size() const { return target_.lost_bytes && (target_.compacted || !dense_); }

  Target target_;
  int64_t first_offset_ = -1;
  int64_t next_offset_;
  std::optional<int64_t> resume_offset_;
  uint64_t size_ = 0;
  bool dense_ = true;  // Every offset so far has a record.
  bool adds_epochs_ = false;
  bool may_diverge_ = false;  // A later batch of the same replica has yet to confirm an unlisted epoch.
  bool complete_ = false;
  std::vector<uint8_t> batches_;
};

}  // namespace pelton::storage
