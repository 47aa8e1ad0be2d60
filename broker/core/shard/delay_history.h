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

template <class Event>
class RecentEvents {
 public:
  static constexpr size_t kKept = 50;
  struct Entry {
    uint64_t monotonic_us = 0;  // It rises from each entry to the next.
    int64_t time_ms = 0;
    Event event;
  };

  void add(const Event& event, uint64_t now_ns, int64_t wall_ms) {
    const uint64_t earliest_us = entries_.empty() ? 0 : entries_.back().monotonic_us + 1;
    entries_.push_back({std::max(now_ns / 1000, earliest_us), wall_ms, event});
  }
  // The oldest entry is the first.
  [[nodiscard]] const boost::circular_buffer<Entry>& entries() const { return entries_; }

 private:
  boost::circular_buffer<Entry> entries_ = boost::circular_buffer<Entry>(kKept);
};

struct DelayHistory {
  RecentEvents<SlowRequest> requests;
  RecentEvents<StalledIteration> stalls;
};

}  // namespace pelton::broker
