// EndHistory remembers where the scrapes have found the high watermark of one partition.
//
// It gives the age of an offset by the broker's clock, and costs producers nothing. It keeps a bounded number of
// observations, whose distance grows with their age. All times are milliseconds of the monotonic clock.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

namespace pelton::broker {

class EndHistory {
 public:
  static constexpr size_t kMaxObservations = 32;

  // An offset became readable between these two times.
  struct Arrival {
    std::optional<int64_t> after_ms;  // It is empty if the first observation already had the offset.
    int64_t by_ms = 0;
  };

  // Only transaction markers lie between `records_end` and `end`. The other methods need one observation.
  void observe(int64_t now_ms, int64_t records_end, int64_t end);

  // A log forgets its last markers when it rolls, but this value does not.
  [[nodiscard]] int64_t records_end() const { return seen_.back().records_end; }
  // Returns the first offset from `offset` on that is not known to be a transaction marker.
  [[nodiscard]] int64_t skip_markers(int64_t offset) const;
  // The offset must be below the latest end.
  [[nodiscard]] Arrival arrival_of(int64_t offset) const;
  // Returns the average over at least the last 10 minutes, or over the whole history if that is shorter.
  [[nodiscard]] double offsets_per_ms() const;

 private:
  // The high watermark was `end` from `first_ms` to `last_ms`.
  struct Observation {
    int64_t records_end = 0;
    int64_t end = 0;
    int64_t first_ms = 0;
    int64_t last_ms = 0;
  };

  void drop_one(int64_t now_ms);

  std::vector<Observation> seen_;  // The ends ascend.
};

}  // namespace pelton::broker
