#include "broker/replica/tiering/remote_chain.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace pelton::broker {

bool RemoteChain::extend(const storage::RemoteSegments& segments, storage::EpochHistory history, int64_t log_start,
                         int64_t local_start, WorkStep& step) {
  for (; !links_.empty() && links_.front().end <= log_start; links_.pop_front()) {
    bytes_ -= links_.front().bytes;
    holes_ -= links_.front().is_hole ? 1 : 0;
  }
  end_ = std::max(end_, log_start);
  while (!step.must_yield()) {
    if (const storage::RemoteSegment* segment = segments.find(history, end_)) {
      const int64_t next = std::max(segment->shared_end(history), end_ + 1);
      // The size of a part of a segment is estimated from its offsets.
      const double share =
          static_cast<double>(next - end_) / static_cast<double>(segment->end_offset - segment->start_offset + 1);
      add({next, segment->max_timestamp_ms, static_cast<uint32_t>(share * segment->size_bytes)});
    } else if (end_ < local_start) {
      const storage::RemoteSegment* later = segments.at_or_after(history, end_);
      add({.end = later != nullptr ? std::clamp(later->start_offset, end_ + 1, local_start) : local_start,
           .is_hole = true});
    } else {
      return true;
    }
  }
  return false;
}

void RemoteChain::add(const Link& link) {
  end_ = link.end;
  if (link.is_hole && !links_.empty() && links_.back().is_hole) {
    links_.back() = link;
    return;
  }
  links_.push_back(link);
  bytes_ += link.bytes;
  holes_ += link.is_hole ? 1 : 0;
}

int64_t RemoteChain::expired_end(int64_t before_ms, int64_t max_bytes, uint64_t local_bytes, int64_t upper) const {
  uint64_t rest = bytes_ + local_bytes;
  int64_t expired = 0;
  for (const Link& link : links_) {
    // The age of a hole is unknown, so it expires only with a later segment.
    if (link.is_hole) continue;
    rest -= link.bytes;
    const bool too_old = before_ms >= 0 && link.max_timestamp_ms < before_ms;
    const bool too_large = max_bytes >= 0 && std::cmp_greater_equal(rest, max_bytes);
    if (link.end > upper || !(too_old || too_large)) break;
    expired = link.end;
  }
  return expired;
}

int64_t RemoteChain::first_hole_start() const {
  return holes_ == 0 || links_.front().is_hole ? 0 : std::prev(std::ranges::find_if(links_, &Link::is_hole))->end;
}

int64_t RemoteChain::first_hole_end() const {
  return holes_ == 0 ? 0 : std::ranges::find_if(links_, &Link::is_hole)->end;
}

}  // namespace pelton::broker
