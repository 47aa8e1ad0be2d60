#include "storage/remote/remote_segment.h"

#include <algorithm>

namespace pelton::storage {

bool RemotePartition::is_valid() const {
  constexpr const char* kLegal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  constexpr size_t kMaxNameLength = 249;
  return index >= 0 && !topic.empty() && topic.size() <= kMaxNameLength &&
         topic.find_first_not_of(kLegal) == std::string::npos;
}

bool RemoteSegment::is_valid() const {
  if (start_offset < 0 || end_offset < start_offset || end_offset == INT64_MAX || size_bytes > INT32_MAX) return false;
  LeaderEpochEntry previous{.epoch = -1};
  for (const LeaderEpochEntry& entry : epochs) {
    if (entry.epoch <= previous.epoch || entry.start_offset < previous.start_offset) return false;
    previous = entry;
  }
  return !epochs.empty();
}

RemoteSegment::Offsets RemoteSegment::offsets_of(size_t position) const {
  const int64_t next = position + 1 < epochs.size() ? epochs[position + 1].start_offset : INT64_MAX;
  return {std::max(start_offset, epochs[position].start_offset), std::min(end_offset + 1, next)};
}

// Two logs that have the same epoch at an offset agree up to that offset.
int64_t RemoteSegment::shared_end(EpochHistory history) const {
  for (size_t position = epochs.size(); position-- > 0;) {
    const auto same = std::ranges::lower_bound(history, epochs[position].epoch, {}, &LeaderEpochEntry::epoch);
    if (same == history.end() || same->epoch != epochs[position].epoch) continue;
    const Offsets own = offsets_of(position);
    const int64_t end = same + 1 == history.end() ? own.end : std::min(own.end, same[1].start_offset);
    if (end > std::max(own.first, same->start_offset)) return end;
  }
  return start_offset;
}

}  // namespace pelton::storage
