// BacklogTrend decides how far one kind of work on a disk has to put its backlog before the latency of clients
// (docs/design/disk-scheduler.md).
//
// Work arrives steadily or in lumps that are minutes apart, so one rule is applied to windows of several lengths. The
// highest of their levels counts. The class has no clock and no lock.
#pragma once

#include <array>
#include <cstdint>

namespace pelton::storage {

class BacklogTrend {
 public:
  // Each level doubles the steps, and the highest one is not paced.
  static constexpr int kMaxLevel = 7;
  // Samples are at least this far apart.
  static constexpr uint64_t kWindowNs = 500'000'000;

  struct Sample {
    uint64_t now_ns = 0;
    uint64_t lowest_bytes = 0;  // This is the smallest backlog since the previous sample.
    // These four only grow.
    uint64_t added_bytes = 0;
    uint64_t done_bytes = 0;
    uint64_t busy_ns = 0;    // The work has spent this time in steps.
    uint64_t waited_ns = 0;  // It has waited this long for their turns.
  };

  void observe(const Sample& sample);
  [[nodiscard]] int level() const;
  // Returns for how long the backlog has kept growing, or 0.
  [[nodiscard]] uint64_t growing_ns() const;

 private:
  struct Window {
    uint64_t length_ns = 0;
    Sample start;
    uint64_t lowest_bytes = UINT64_MAX;
    uint64_t previous_lowest_bytes = 0;
    int level = 0;
    int rises = 0;  // The lowest backlog has risen in this many windows in a row.
    uint64_t rising_since_ns = 0;
  };

  void judge(Window& window) const;

  Sample last_;
  // Work has last been added at this time, and has paused at most this long since the backlog was empty.
  uint64_t added_ns_ = 0;
  uint64_t longest_pause_ns_ = 0;
  std::array<Window, 4> windows_{{{kWindowNs}, {8 * kWindowNs}, {64 * kWindowNs}, {512 * kWindowNs}}};
};

}  // namespace pelton::storage
