#include "broker/replica/tiering/deletion_rules.h"

#include <algorithm>

namespace pelton::broker {

const storage::RemoteSegment* DeletionRules::first_finished() const {
  for (const storage::RemoteSegment* segment : segments.finished()) {
    if (allow(*segment)) return segment;
    if (segment->start_offset > confirmed_start) break;
  }
  return nullptr;
}

bool DeletionRules::allow(const storage::RemoteSegment& segment) const {
  if (segment.state == storage::RemoteState::kDeleteStarted) return true;
  const int32_t last_epoch = segment.epochs.back().epoch;
  if (last_epoch > leader_epoch) return false;
  if (everything || segment.end_offset < confirmed_start) return true;
  // An unclean election has cut the segment off, and the log now starts after that election. A log that began
  // again from nothing must first expire records of its own, which leaves an operator the time to save the objects.
  if (!history.empty() && last_epoch < history.front().epoch) {
    return confirmed_start > 0 && history.front().start_offset <= confirmed_start;
  }
  // A leader may be about to finish an unfinished copy, so finished ones must make its upload unnecessary.
  if (segment.state != storage::RemoteState::kCopyStarted || segment.shared_end(history) <= segment.end_offset) {
    return false;
  }
  const int64_t from = std::max(segment.start_offset, confirmed_start);
  return segments.follow(history, {.from = from, .last = segment.end_offset, .whole_only = true}).copied >
         segment.end_offset;
}

}  // namespace pelton::broker
