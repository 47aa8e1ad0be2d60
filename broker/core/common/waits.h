// Waits records what a request, or a part of it, spends its time on, so that a slow request can be explained.
//
// The holder of the request announces each new wait, which ends the previous one. Only the longest wait and the sum of
// the intended ones are kept. The times come from Loop::recent_ns(), so recording reads no clock. The
// time that the shard has lost meanwhile counts as a wait for that shard, whatever was announced.
//
// A part that works on another shard has a Waits of its own, which the origin shard joins. As an exception, the end of
// a wait for a write reads the coarse clock, because the write may have blocked the shard. For a slow request,
// slow_requests.cc compares the longest wait with those before the handler and in the send path.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include "reactor/base/duration.h"
#include "reactor/base/uuid.h"
#include "reactor/core/stall_monitor.h"

namespace pelton::broker {

enum class WaitCause : uint8_t {
  kOther,
  kShard,
  kDisk,
  kFollower,
  kQuota,
  kMemory,
  kObjectStore,
  kWorker,
  kCoordinator,
  kController,
  kEarlierRequest,
  kClient,
  kIntended,  // The client or the protocol asks for the wait, as in a long poll or a rebalance.
};

// The values of `waited_for`, in the order of WaitCause. An intended wait is never reported, and the last name is for
// a shard other than that of the connection.
inline constexpr std::array<std::string_view, 13> kWaitNames = {
    "other",  "event_loop",  "disk",       "follower",        "quota",  "memory", "object_store",
    "worker", "coordinator", "controller", "earlier_request", "client", "shard"};

constexpr size_t wait_name_index(WaitCause cause, bool on_other_shard) {
  if (cause == WaitCause::kIntended) return std::to_underlying(WaitCause::kOther);
  return cause == WaitCause::kShard && on_other_shard ? kWaitNames.size() - 1 : std::to_underlying(cause);
}

// StallReporter sets this on a shard's own thread.
struct WatchedShard {
  const StallMonitor* monitor = nullptr;
  int32_t id = -1;
};
inline constinit thread_local WatchedShard watched_shard;

struct PartitionRef {
  Uuid topic_id;
  int32_t index = -1;  // It is negative if there is no partition.
};

struct Wait {
  WaitCause cause = WaitCause::kOther;
  int32_t id = -1;  // It names the follower or the shard. A shard without an id is that of the connection.
  PartitionRef partition;
};

// Call it when a wait begins, or may begin. A freeze must not be mistaken for a slow disk or a slow peer. The
// heartbeats of idle consumers wait for their coordinator, so that wait starts no watch.
inline void watch_for_freezes(WaitCause cause) {
  using enum WaitCause;
  if (cause == kOther || cause == kShard || cause == kIntended || cause == kCoordinator) return;
  if (watched_shard.monitor != nullptr) watched_shard.monitor->watch_for_freezes();
}

class Waits {
 public:
  Waits() = default;
  Waits(const Wait& first, uint64_t now_ns) : current_(first), since_ns_(now_ns) { watch_for_freezes(first.cause); }

  void begin(const Wait& next, uint64_t now_ns) {
    count_as(current_, now_ns);
    current_ = next;
    watch_for_freezes(next.cause);
  }
  // Counts the time since the last call for `wait` instead of the current wait, which then goes on.
  void count_as(const Wait& wait, uint64_t now_ns) {
    if (now_ns <= since_ns_) return;
    if (wait.cause == WaitCause::kIntended) {
      intended_ns_ += now_ns - since_ns_;
    } else {
      offer_during(wait, now_ns - since_ns_, since_ns_, now_ns);
    }
    since_ns_ = now_ns;
  }
  // Adds a wait that lies within these times on this shard, without the time that the shard has lost.
  void offer_during(const Wait& wait, uint64_t duration_ns, uint64_t from_ns, uint64_t to_ns) {
    if (duration_ns > StallMonitor::kMinFreezeNs && wait.cause != WaitCause::kShard &&
        watched_shard.monitor != nullptr) {
      const uint64_t lost_ns = std::min(watched_shard.monitor->lost_between(from_ns, to_ns), duration_ns);
      offer({WaitCause::kShard, watched_shard.id, wait.partition}, lost_ns);
      duration_ns -= lost_ns;
    }
    offer(wait, duration_ns);
  }
  // Adds a part that has run in parallel and has ended. The caller decides how much of its time was intended.
  void join(const Waits& part) {
    offer(part.longest_, part.longest_ns_);
    since_ns_ = std::max(since_ns_, part.since_ns_);
  }
  // Adds a wait that was measured elsewhere.
  void offer(const Wait& wait, uint64_t duration_ns) {
    if (duration_ns <= longest_ns_) return;
    longest_ = wait;
    longest_ns_ = duration_ns;
  }
  void add_intended(uint64_t duration_ns) { intended_ns_ += duration_ns; }
  // Leaves the time until now to the parts.
  void skip_to(uint64_t now_ns) { since_ns_ = std::max(since_ns_, now_ns); }

  [[nodiscard]] const Wait& current() const { return current_; }
  [[nodiscard]] uint64_t since_ns() const { return since_ns_; }
  [[nodiscard]] const Wait& longest() const { return longest_; }
  [[nodiscard]] uint64_t longest_ns() const { return longest_ns_; }
  [[nodiscard]] uint64_t intended_ns() const { return intended_ns_; }

 private:
  Wait current_;
  Wait longest_;
  uint64_t since_ns_ = 0;
  uint64_t longest_ns_ = 0;
  uint64_t intended_ns_ = 0;
};

// Returns the longest time that a long poll takes on a healthy shard. See shared_deadline_ns().
constexpr uint64_t longest_poll_ns(int32_t max_wait_ms) {
  return ns_of_ms(max_wait_ms) + (ns_of_ms(max_wait_ms) / 32) + ns_of_ms(2);
}

}  // namespace pelton::broker
