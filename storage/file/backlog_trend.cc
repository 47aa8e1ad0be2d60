#include "storage/file/backlog_trend.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

// One lump of work raises the lowest backlog of up to two windows.
constexpr int kRisesOfGrowth = 3;
// The growth has ended when no work has been added for this time, and for twice as long as ever before.
constexpr uint64_t kGrowthEndsNs = 10'000'000'000;

}  // namespace

void BacklogTrend::observe(const Sample& sample) {
  const Sample before = std::exchange(last_, sample);
  // With several owners the sum is rarely 0, so a backlog also counts as empty if it is a small part of a window's
  // work.
  const bool emptied = sample.lowest_bytes <= (sample.done_bytes - before.done_bytes) / 16;
  const auto windows = static_cast<int>(std::min<uint64_t>((sample.now_ns - before.now_ns) / kWindowNs, kMaxLevel));
  if (emptied) longest_pause_ns_ = 0;
  if (emptied || sample.added_bytes > before.added_bytes) {
    if (!emptied) longest_pause_ns_ = std::max(longest_pause_ns_, sample.now_ns - added_ns_);
    added_ns_ = sample.now_ns;
  }
  for (Window& window : windows_) {
    window.lowest_bytes = std::min(window.lowest_bytes, sample.lowest_bytes);
    if (emptied) {
      window.level = std::max(window.level - windows, 0);
      window.rises = 0;
    } else if (sample.now_ns >= window.start.now_ns + window.length_ns) {
      judge(window);
    } else {
      continue;
    }
    window.start = sample;
    window.previous_lowest_bytes = std::exchange(window.lowest_bytes, UINT64_MAX);
  }
}

// The work keeps up if new work replaces at most 3/4 of what it does, so that a backlog ends in a reasonable time. A
// lower level may halve its speed, so the level falls only below half of that.
void BacklogTrend::judge(Window& window) const {
  const uint64_t added = last_.added_bytes - window.start.added_bytes;
  const uint64_t done = last_.done_bytes - window.start.done_bytes;
  // Larger steps do not help work that mostly waits for a throttle, the network or a core. They do if it waits for its
  // turns 1/8 of the time, or is in steps for half of it. The highest level has neither, so it is left now and then.
  const uint64_t weighed_ns = (4 * (last_.waited_ns - window.start.waited_ns)) + (last_.busy_ns - window.start.busy_ns);
  const bool held_back = 2 * weighed_ns >= last_.now_ns - window.start.now_ns;
  if (!held_back || added < done / 8 * 3) {
    window.level = std::max(window.level - 1, 0);
  } else if (added > done / 4 * 3 && window.lowest_bytes > done / 4) {
    window.level = std::min(window.level + 1, kMaxLevel);
  }

  if (window.lowest_bytes <= window.previous_lowest_bytes) {
    window.rises = 0;
  } else if (window.rises++ == 0) {
    window.rising_since_ns = window.start.now_ns;
  }
}

int BacklogTrend::level() const { return std::ranges::max(windows_, {}, &Window::level).level; }

uint64_t BacklogTrend::growing_ns() const {
  if (last_.now_ns - added_ns_ > std::max(kGrowthEndsNs, 2 * longest_pause_ns_)) return 0;
  uint64_t longest_ns = 0;
  for (const Window& window : windows_) {
    if (window.rises < kRisesOfGrowth || window.lowest_bytes < window.previous_lowest_bytes) continue;
    longest_ns = std::max(longest_ns, last_.now_ns - window.rising_since_ns);
  }
  return longest_ns;
}

}  // namespace pelton::storage
