// MovePace compares the growth of unfinished copies with that of their sources, to find a throttle that is too low.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <utility>

#include "pelton/types.h"

namespace pelton::cli {

struct CopySample {
  client::TopicPartition partition;
  int32_t source = -1;
  int32_t target = -1;  // It equals the source for a move between log directories.
  uint64_t source_bytes = 0;
  uint64_t copied_bytes = 0;
  size_t followers = 1;  // The source sends each new record to this many replicas.
};

class MovePace {
 public:
  struct Stall {
    uint64_t traffic = 0;      // The moving partitions receive this many bytes per second.
    uint64_t needed_rate = 0;  // This throttle is enough for brokers of either kind.
  };

  // Takes the present sizes of all unfinished copies.
  void add(std::span<const CopySample> samples, int64_t now_ms);
  // The result is set if the copies did not gain on their sources in the last complete window.
  [[nodiscard]] const std::optional<Stall>& stall() const { return stall_; }

 private:
  struct Growth {
    CopySample last;
    uint64_t arrived = 0;
    uint64_t copied = 0;
  };

  [[nodiscard]] std::optional<Stall> judge(uint64_t window_ms) const;

  std::map<std::pair<client::TopicPartition, int32_t>, Growth> copies_;
  int64_t window_start_ms_ = 0;
  std::optional<Stall> stall_;
};

}  // namespace pelton::cli
