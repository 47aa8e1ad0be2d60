// The limits that the kernel enforces on the I/O of this process to one disk, and how much of them has been used.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace pelton {

struct IoLimit {
  uint64_t per_second = 0;  // It is 0 if there is no limit.
  uint64_t used = 0;        // This counter covers every process that shares the limit.
};

// The kernel limits reads and writes separately. A flush or a discard is a write operation.
inline constexpr size_t kIoReads = 0;
inline constexpr size_t kIoWrites = 1;
struct IoDirectionLimits {
  IoLimit bytes;
  IoLimit operations;
};
using IoLimits = std::array<IoDirectionLimits, 2>;

// Both calls may read files, so a shard must not make them. One thread at a time uses the object.
class IoLimitSource {
 public:
  virtual ~IoLimitSource() = default;

  // Looks for limits that have been set, changed or removed.
  virtual void refresh() = 0;
  // Returns the limits of the last refresh with their current counters. It reads nothing if there is no limit.
  virtual IoLimits read() = 0;
};

}  // namespace pelton
