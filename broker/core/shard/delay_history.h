// The recent slow requests and loop stalls of one shard, which the status page lists.
//
// The entries have a fixed size, and the room for them is reserved at the start, so adding one allocates nothing.
#pragma once

#include <algorithm>
#include <array>
#include <boost/circular_buffer.hpp>
#include <boost/static_string/static_string.hpp>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "broker/core/common/request_metrics.h"
#include "reactor/core/stall_monitor.h"

namespace pelton::broker {

// Holds the first bytes of a text.
template <size_t MaxBytes>
class CutText {
 public:
  CutText() = default;
  explicit CutText(std::string_view text) : text_(text.begin(), text.begin() + std::min(text.size(), MaxBytes)) {}
  [[nodiscard]] std::string_view view() const { return {text_.data(), text_.size()}; }

 private:
  boost::static_string<MaxBytes> text_;
};

inline constexpr size_t kKeptClientIdBytes = 100;

struct SlowRequest {
  std::string_view api;  // Both views point to static texts.
  std::string_view waited_for;
  int16_t api_version = 0;
  CutText<kKeptClientIdBytes> client_id;
  CutText<256> principal;
  CutText<64> host;
  uint16_t port = 0;
  CutText<249> topic;
  // Each of these three is negative if it does not apply.
  int32_t partition = -1;
  int32_t follower = -1;
  int32_t other_shard = -1;
  uint64_t waited_ns = 0;
  uint64_t counted_ns = 0;  // This time has exceeded pelton.slow.request.ms.
  uint64_t intended_ns = 0;
  uint64_t unread_ns = 0;
  uint64_t frozen_ns = 0;
  int32_t throttle_ms = 0;
  std::array<uint64_t, kStages> stage_ns{};
};

struct StalledIteration {
  LoopStall stall;
  std::string_view cause;  // Both views point to static texts.
  std::string_view api;    // It is empty unless the handler of one request took most of the time.
  CutText<kKeptClientIdBytes> client_id;
};

inline uint64_t delay_ns(const SlowRequest& request) { return request.counted_ns; }
inline uint64_t delay_ns(const StalledIteration& iteration) { return iteration.stall.duration_ns; }

// Keeps the newest events, and of the older ones the longest in each period of the last hour. With a single ranking for
// the hour, a burst of long events would displace all later ones and then expire, which would leave nothing.
template <class Event>
class RecentEvents {
 public:
  static constexpr size_t kNewest = 50;
  static constexpr size_t kLongestPerPeriod = 5;
  static constexpr uint64_t kPeriodUs = 600'000'000;
  static constexpr size_t kPeriods = 7;  // The current period is one of them.
  struct Entry {
    uint64_t monotonic_us = 0;  // It rises from each entry to the next.
    int64_t time_ms = 0;
    Event event;
  };

  void add(const Event& event, uint64_t now_ns, int64_t wall_ms) {
    const uint64_t earliest_us = entries_.empty() ? 0 : entries_.back().monotonic_us + 1;
    entries_.push_back({std::max(now_ns / 1000, earliest_us), wall_ms, event});
    ++added_;
    while (entries_.size() > kNewest && period(entries_.front()) + kPeriods <= period(entries_.back()))
      entries_.pop_front();
    if (entries_.size() > kNewest) drop_shortest_of_period();
  }
  // The oldest entry is the first.
  [[nodiscard]] const boost::circular_buffer<Entry>& entries() const { return entries_; }
  // Returns the number of events since startup that are no longer kept.
  [[nodiscard]] uint64_t omitted() const { return added_ - entries_.size(); }

 private:
  static constexpr size_t kCapacity = kNewest + (kPeriods * kLongestPerPeriod) + 1;

  static uint64_t period(const Entry& entry) { return entry.monotonic_us / kPeriodUs; }

  // One entry has just ceased to be among the newest, so only its period can have too many.
  void drop_shortest_of_period() {
    const auto end = entries_.end() - kNewest;
    const auto begin = std::ranges::find(entries_.begin(), end, period(*(end - 1)), period);
    if (static_cast<size_t>(end - begin) <= kLongestPerPeriod) return;
    entries_.rerase(std::ranges::min_element(begin, end, {}, [](const Entry& each) { return delay_ns(each.event); }));
  }

  boost::circular_buffer<Entry> entries_ = boost::circular_buffer<Entry>(kCapacity);
  uint64_t added_ = 0;
};

struct DelayHistory {
  RecentEvents<SlowRequest> requests;
  RecentEvents<StalledIteration> stalls;
};

}  // namespace pelton::broker
