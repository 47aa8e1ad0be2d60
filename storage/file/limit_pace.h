// LimitPace decides how long steps wait, so that a part of the limits that the kernel enforces on reads, or on writes,
// stays unused (docs/design/disk-scheduler.md).
//
// It has no clock and no lock. The DiskScheduler provides both.
#pragma once

#include <algorithm>
#include <cstdint>

#include "reactor/linux/io_limits.h"

namespace pelton::storage {

class LimitPace {
 public:
  // Accounts for all that has been used since the previous call, by steps and by anything else.
  void observe(const IoDirectionLimits& limits, uint64_t now_ns);
  // Reports a step in this direction that has ended. Call it after observe().
  void note_step(uint64_t bytes, uint64_t began_ns);
  // No step in this direction may begin before this time.
  [[nodiscard]] uint64_t held_until_ns() const {
    return std::min(std::max(bytes_.repaid_ns, operations_.repaid_ns), assured_ns_);
  }
  // Returns the time that one byte takes at the limit, or 0.
  [[nodiscard]] double ns_per_byte() const { return bytes_.ns_for(1); }

 private:
  struct Meter {
    [[nodiscard]] double ns_for(uint64_t amount) const;
    void observe(const IoLimit& current, uint64_t since_ns, uint64_t now_ns);

    IoLimit limit;
    uint64_t repaid_ns = 0;  // At this time, the use so far has left the reserve free.
  };

  Meter bytes_;
  Meter operations_;
  uint64_t observed_ns_ = 0;
  uint64_t assured_ns_ = 0;  // At this time, the last step has used no more than the share that steps always get.
};

}  // namespace pelton::storage
