// PartitionCleaner deletes the remote segments of one partition, one at a time and from the oldest.
//
// After a failure it pauses until the next round. The metadata topic shows what is left, so any broker can resume.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "broker/replica/tiering/deletion_rules.h"
#include "broker/replica/tiering/segment_deletion.h"

namespace pelton::broker {

class PartitionCleaner {
 public:
  explicit PartitionCleaner(TieringTarget& target) : target_(target) {}

  void begin_round();
  // Starts a deletion if one is due. Without rules, it only deletes the copies that this broker has abandoned.
  void start(const std::optional<DeletionRules>& rules);
  // Takes the outcome of a deletion that has ended.
  void advance();
  void add_abandoned(storage::RemoteSegment segment);

  // Returns whether a finished segment above the log start may be about to disappear.
  [[nodiscard]] bool copies_in_doubt() const {
    return deletes_live_ || target_.context.now_ns() < doubt_until_ns_ ||
           target_.context.late_deletions_until_ns.contains(target_.id.topic_id);
  }
  [[nodiscard]] bool has_abandoned() const { return !abandoned_.empty() || (deletion_ && deletion_->abandoned()); }
  [[nodiscard]] bool idle() const { return !deletion_ && abandoned_.empty() && !copies_in_doubt(); }

 private:
  const storage::RemoteSegment* next_unfinished(const DeletionRules& rules);
  int64_t orphan_bound(const DeletionRules& rules, const storage::RemoteSegment& segment);

  TieringTarget& target_;
  std::unique_ptr<SegmentDeletion> deletion_;
  std::vector<storage::RemoteSegment> abandoned_;
  std::set<Uuid> emptied_;                        // These segments wait for their second removal.
  std::optional<storage::RemoteSegment> cursor_;  // The scan of the unfinished segments continues after it.
  bool paused_ = false;
  bool deletes_live_ = false;
  uint64_t doubt_until_ns_ = 0;
  uint64_t next_listing_ns_ = 0;
};

}  // namespace pelton::broker
