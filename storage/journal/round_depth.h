// RoundDepth decides whether a journal may start a round while others are in flight (docs/design/journal.md#rounds).
//
// It compares the latency of such rounds with that of rounds that had the disk alone, and lets one of those
// happen now and then. The JournalRing owns it.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

namespace pelton::storage {

class RoundDepth {
 public:
  static constexpr size_t kMaxRounds = 4;

  explicit RoundDepth(size_t journals_on_disk) : gap_ns_(kGapNs * journals_on_disk) {}

  [[nodiscard]] bool admits(size_t in_flight, uint64_t now_ns) const;
  void on_started(uint64_t now_ns);
  // A round has `overlapped` if another one was in flight at its start.
  void on_ended(bool overlapped, uint64_t took_ns, uint64_t now_ns);

 private:
  // Overlap raises the rounds of a disk to at most 2,000 a second, which leaves a cloud volume enough for checkpoints.
  static constexpr uint64_t kGapNs = 500'000;
  // A depth that has proved slow is not tried again for this long at first.
  static constexpr uint64_t kFirstPauseNs = 1'000'000'000;

  static constexpr size_t kSamples = 7;

  void note_lone_round(uint64_t took_ns);
  void raise(uint64_t now_ns);

  uint64_t gap_ns_;
  uint64_t due_ns_ = 0;                       // At the highest rate, the rounds so far would have started by this time.
  std::array<uint64_t, kSamples> lone_ns_{};  // These are the latencies of the latest rounds that had the disk alone.
  uint64_t lone_rounds_ = 0;
  uint64_t usual_ns_ = 0;       // This is their median.
  uint32_t overlaps_left_ = 0;  // After this many, the next round has the disk alone.
  size_t depth_ = 2;
  uint32_t judged_ = 0;
  uint32_t slow_ = 0;
  bool raised_ = false;  // The present depth has not been judged yet.
  uint64_t raise_after_ns_ = 0;
  uint64_t pause_ns_ = kFirstPauseNs;
};

}  // namespace pelton::storage
