// RepeatedReads notices that an offset of a partition is fetched again and again, which is how a reader behaves that
// cannot get past a damaged batch. The repeat may come from another connection, because such consumers often restart.
//
// It keeps the last offsets of a few readers, and prefers those that lag, because a stuck reader falls behind.
#pragma once

#include <cstdint>
#include <vector>

namespace pelton::broker {

class RepeatedReads {
 public:
  // A repeat within this time does not count. Consumers at the end of a log all read the same offsets.
  static constexpr uint64_t kMinPauseNs = 500'000'000;

  // Notes a fetch that got records. Returns the number of repeats so far if this is one, and otherwise 0.
  uint32_t note(uint64_t reader, int64_t offset, uint64_t now_ns);

 private:
  struct Read {
    uint64_t reader = 0;  // The id of a connection, or the address of an internal reader.
    int64_t offset = 0;
    uint64_t time_ns = 0;
    uint32_t repeats = 0;
  };

  std::vector<Read> reads_;
};

}  // namespace pelton::broker
