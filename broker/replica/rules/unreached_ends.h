// UnreachedEnds remembers earlier ends of a leader's log that one follower has yet to acknowledge. A follower that
// acknowledges the end of time T was caught up at T, however many fetches lie between.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace pelton::broker {

class UnreachedEnds {
 public:
  // So many ends are spread over replica.lag.time.max.ms. A lag is therefore overestimated by at most that share of it.
  static constexpr size_t kMaxEnds = 16;

  // The ends and their times ascend.
  void add(int64_t end, uint64_t time_ns, uint64_t max_lag_ns) {
    if (!ends_.empty() && time_ns < ends_.back().time_ns + (max_lag_ns / kMaxEnds)) return;
    if (ends_.size() > kMaxEnds) ends_.erase(ends_.begin());
    ends_.push_back({end, time_ns});
  }
  // Forgets the ends up to the offset, and returns the time of the last one.
  std::optional<uint64_t> reach(int64_t offset) {
    const auto above = std::ranges::upper_bound(ends_, offset, {}, &End::offset);
    if (above == ends_.begin()) return std::nullopt;
    const uint64_t time_ns = std::prev(above)->time_ns;
    ends_.erase(ends_.begin(), above);
    return time_ns;
  }
  void clear() { ends_.clear(); }

 private:
  struct End {
    int64_t offset;
    uint64_t time_ns;
  };

  std::vector<End> ends_;
};

}  // namespace pelton::broker
