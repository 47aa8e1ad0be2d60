// HistoryChoice selects the segments that a restored partition consists of (docs/design/restore.md#histories).
//
// A store can hold several histories of a partition, even with the same leader epoch. The backup lists the one that was
// in use. The order of the uploads decides about the segments that no list covers.
//
// Unlisted uploads from before the startup of the process that wrote the backup are ignored, because that process had
// abandoned them. A node uploads in the order of the offsets, so an upload that overlaps an earlier one ends that
// history. The restore refuses times that contradict the offsets.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <unordered_map>
#include <vector>

#include "storage/remote/backup_format.h"
#include "storage/remote/remote_segment.h"

namespace pelton::storage {

struct ChosenHistory {
  // They ascend by start offset. Each gap between them is filled with a segment that has no size and no id.
  std::vector<RemoteSegment> segments;
  std::vector<std::string> damage;  // Each text describes a loss or a doubt that the operator has to accept.
};

class HistoryChoice {
 public:
  // `leader_epoch` is the partition's epoch in the backup's catalog. `before` must outlive the object.
  HistoryChoice(const BackupHeader& header, const BackupPartition& before, int32_t leader_epoch);

  // Returns false for a segment that has expired, or that the writer of the backup had abandoned.
  [[nodiscard]] bool is_candidate(const RemoteSegment& segment) const;
  // Returns whether the list shows that the log does not need a segment of which only the key is known.
  [[nodiscard]] bool omits(Uuid id, int64_t start_offset) const {
    return !listed_.empty() && start_offset < listed_end_ && !listed_.contains(BackupSegment::tag_of(id));
  }
  // `history` has the leader epochs of the newest candidate.
  [[nodiscard]] ChosenHistory choose(std::vector<const RemoteSegment*> candidates, EpochHistory history) const;

 private:
  using Chain = std::multimap<int64_t, const RemoteSegment*>;  // The key is the start offset.

  [[nodiscard]] bool is_listed(const RemoteSegment& segment) const;
  void add_upload(const RemoteSegment& segment, Chain& chain, ChosenHistory& chosen) const;
  void link(const Chain& chain, EpochHistory history, ChosenHistory& chosen) const;
  void note_missing(int64_t first, int64_t end, ChosenHistory& chosen) const;

  BackupHeader header_;
  const BackupPartition& before_;
  int32_t leader_epoch_;
  int64_t listed_end_;
  std::unordered_multimap<uint32_t, int64_t> listed_;  // It maps tags to end offsets.
};

}  // namespace pelton::storage
