// StallLog logs the longest stall and the longest freeze of each interval, for all shards together.
//
// An interval begins with its first stall or freeze. Both events say how many there were, and how much CPU time the
// kernel reports as lost. The class is not thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/core/shard/delay_history.h"
#include "reactor/base/duration.h"
#include "reactor/core/shard.h"
#include "reactor/linux/cpu_losses.h"

namespace pelton::broker {

// Returns the field `cause` for freezes that have lasted `frozen_ns` together.
std::string_view cause_of_freezes(uint64_t frozen_ns, const CpuLosses& lost);

class StallLog {
 public:
  static constexpr uint64_t kIntervalNs = ns_of_ms(10'000);

  void add_stall(ShardId shard, const StalledIteration& iteration);
  void add_freeze(TimeSpan freeze);
  // Returns the end of the interval, if one has begun.
  [[nodiscard]] std::optional<uint64_t> due_ns() const { return due_ns_; }
  // `lost` is the increase of the kernel's counters in the interval.
  void write(uint64_t now_ns, const CpuLosses& lost) const;

 private:
  std::optional<uint64_t> due_ns_;
  uint64_t stalls_ = 0;
  ShardId shard_ = 0;
  StalledIteration longest_stall_;
  uint64_t freezes_ = 0;
  uint64_t frozen_ns_ = 0;
  TimeSpan longest_freeze_;
};

}  // namespace pelton::broker
