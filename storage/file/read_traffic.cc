#include "storage/file/read_traffic.h"

#include <algorithm>

#include "reactor/net/read_ahead.h"

namespace pelton::storage {
namespace {

// This covers the partitions of one full response. A consumer of more partitions gets each only in a later response.
constexpr uint64_t kSoonBytes = uint64_t{64} << 20;
// Appends evict pages too, and a reader that takes longer gains little from a slice that is ready.
constexpr uint64_t kSoonNs = 1'000'000'000;
constexpr uint64_t kQuickReaderNs = 20'000'000;
// The quick readers divide this in proportion to their traffic, which bounds what a further reader waits for.
constexpr uint64_t kSharedAheadBytes = 2 * ReadAhead::kFarthest;

}  // namespace

SegmentReaders::Pace SegmentReaders::note(uint64_t begin, uint64_t end, uint64_t now_ns, ReadTraffic& traffic) {
  if (const auto same = std::ranges::find(readers_, begin, &Reader::begin); same != readers_.end()) return same->pace;
  const uint64_t before = traffic.fetch_add(end - begin, std::memory_order_relaxed);
  Reader next{.begin = begin, .end = end, .read_ns = now_ns, .first_traffic = before, .last_traffic = before};
  auto last =
      std::ranges::find_if(readers_, [&](const Reader& each) { return each.begin < begin && begin <= each.end; });
  if (last != readers_.end()) {
    const uint64_t away_ns = now_ns - last->read_ns;
    Pace& pace = next.pace;
    next.first_traffic = last->first_traffic;
    pace.returns_soon = away_ns < kSoonNs && before - last->last_traffic <= kSoonBytes;
    pace.progress = last->pace.progress + (begin - last->begin);
    // Each slice of the reader is part of the traffic, so the divisor is at least 1.
    const uint64_t share = kSharedAheadBytes / ((before - next.first_traffic) / pace.progress);
    if (away_ns < kQuickReaderNs) pace.ahead_bytes = std::min({pace.progress, share, ReadAhead::kFarthest});
  } else if (readers_.size() < kMaxReaders) {
    last = readers_.emplace(readers_.end());
  } else {
    last = std::ranges::min_element(readers_, {}, &Reader::read_ns);
  }
  *last = next;
  return next.pace;
}

}  // namespace pelton::storage
