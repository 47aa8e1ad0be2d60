#include "broker/replica/partition/repeated_reads.h"

#include <algorithm>
#include <cstddef>
#include <utility>

namespace pelton::broker {

uint32_t RepeatedReads::note(uint64_t reader, int64_t offset, uint64_t now_ns) {
  constexpr size_t kMaxReads = 8;
  constexpr uint64_t kStaleNs = 5'000'000'000;
  if (const auto same = std::ranges::find(reads_, offset, &Read::offset); same != reads_.end()) {
    if (now_ns - same->time_ns < kMinPauseNs) return 0;
    same->time_ns = now_ns;
    return ++same->repeats;
  }
  // A reader that moves forward gives up its entry. One that goes back may be in a loop over several offsets.
  auto place =
      std::ranges::find_if(reads_, [&](const Read& each) { return each.reader == reader && each.offset < offset; });
  if (place == reads_.end() && reads_.size() < kMaxReads) place = reads_.insert(place, Read());
  if (place == reads_.end()) {
    place = std::ranges::max_element(
        reads_, {}, [&](const Read& each) { return std::pair(now_ns - each.time_ns > kStaleNs, each.offset); });
  }
  *place = {reader, offset, now_ns, 0};
  return 0;
}

}  // namespace pelton::broker
