// The kernel's throttle of a cgroup in simulated time. It grants each limit for 100 ms at once, and then holds every
// request in that direction until the next grant.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>

#include "reactor/linux/io_limits.h"

namespace pelton::storage::test {

class ThrottleModel final : public IoLimitSource {
 public:
  // A value of 0 is no limit.
  void set(size_t direction, uint64_t bytes_per_second, uint64_t operations_per_second) {
    actual_[direction].bytes.per_second = bytes_per_second;
    actual_[direction].operations.per_second = operations_per_second;
  }
  // Returns when the request reaches the disk.
  uint64_t admit(size_t direction, uint64_t bytes, uint64_t now_ns) {
    IoDirectionLimits& limits = actual_[direction];
    Slice& slice = slices_[direction];
    if (now_ns >= slice.start_ns + kSliceNs) slice = {now_ns / kSliceNs * kSliceNs};
    if (exceeds(slice.bytes + bytes, limits.bytes) || exceeds(slice.operations + 1, limits.operations)) {
      slice = {slice.start_ns + kSliceNs};
    }
    slice.bytes += bytes;
    ++slice.operations;
    limits.bytes.used += bytes;
    ++limits.operations.used;
    return std::max(now_ns, slice.start_ns);
  }

  void refresh() override { known_ = actual_; }
  IoLimits read() override {
    for (const size_t direction : {kIoReads, kIoWrites}) {
      known_[direction].bytes.used = actual_[direction].bytes.used;
      known_[direction].operations.used = actual_[direction].operations.used;
    }
    return known_;
  }

 private:
  static constexpr uint64_t kSliceNs = 100'000'000;
  struct Slice {
    uint64_t start_ns = 0;
    uint64_t bytes = 0;
    uint64_t operations = 0;
  };

  static bool exceeds(uint64_t amount, const IoLimit& limit) {
    return limit.per_second > 0 && amount > limit.per_second / 10;
  }

  IoLimits actual_;
  IoLimits known_;
  std::array<Slice, 2> slices_;
};

}  // namespace pelton::storage::test
