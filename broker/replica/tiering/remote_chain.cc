#include "broker/replica/tiering/remote_chain.h"

#include <algorithm>
#include <utility>

namespace pelton::broker {

bool RemoteChain::extend(const storage::RemoteSegments& segments, storage::EpochHistory history, int64_t log_start,
                         int64_t local_start, WorkStep& step) {
  if (first_hole_ && first_hole_->end <= log_start) *this = {};  // Only a new walk finds the next hole.
  for (; !links_.empty() && links_.front().end <= log_start; links_.pop_front()) bytes_ -= links_.front().bytes;
  end_ = std::max(end_, log_start);
  while (!step.must_yield()) {
    const auto [copy, begin, end] = segments.link_from(history, end_);
    if (copy != nullptr && begin == end_) {
      // The size of a part of a segment is estimated from its offsets.
      const double share =
          static_cast<double>(end - begin) / static_cast<double>(copy->end_offset - copy->start_offset + 1);
      links_.push_back({end, copy->max_timestamp_ms, static_cast<uint32_t>(share * copy->size_bytes)});
      bytes_ += links_.back().bytes;
      end_ = end;
    } else if (end_ < local_start) {
      // A hole gets no link. Its age is unknown, so it expires only with a later segment.
      const storage::OffsetRange hole{end_, std::min(begin, local_start)};
      if (!first_hole_) first_hole_ = hole;
      end_ = hole.end;
    } else {
      return true;
    }
  }
  return false;
}

int64_t RemoteChain::expired_end(int64_t before_ms, int64_t max_bytes, uint64_t local_bytes, int64_t upper) const {
  uint64_t rest = bytes_ + local_bytes;
  int64_t expired = 0;
  for (const Link& link : links_) {
    rest -= link.bytes;
    const bool too_old = before_ms >= 0 && link.max_timestamp_ms < before_ms;
    const bool too_large = max_bytes >= 0 && std::cmp_greater_equal(rest, max_bytes);
    if (link.end > upper || !(too_old || too_large)) break;
    expired = link.end;
  }
  return expired;
}

}  // namespace pelton::broker
