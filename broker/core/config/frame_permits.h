// Bounds how many shards receive a large frame beyond their budgets at the same time. Any thread may use it.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace pelton::broker {

class alignas(64) FramePermits {
 public:
  struct Terms {
    size_t allowance = SIZE_MAX;  // A frame of at most this size needs no permit.
    size_t permits = 0;
  };

  explicit FramePermits(const Terms& terms) : terms_(terms) {}

  // A restriction leaves one permit, which every frame above 4 MiB needs.
  void set_restricted(bool restricted) { restricted_.store(restricted, std::memory_order_relaxed); }
  [[nodiscard]] size_t allowance() const { return terms().allowance; }
  [[nodiscard]] bool try_acquire(uint64_t now_ns) {
    size_t held = held_.load(std::memory_order_relaxed);
    while (held < terms().permits) {
      if (held_.compare_exchange_weak(held, held + 1, std::memory_order_relaxed)) return true;
    }
    contended_until_ns_.store(now_ns + kContendedNs, std::memory_order_relaxed);
    return false;
  }
  void release() { held_.fetch_sub(1, std::memory_order_relaxed); }
  // Returns whether a shard has recently found no free permit.
  [[nodiscard]] bool is_contended(uint64_t now_ns) const {
    return now_ns < contended_until_ns_.load(std::memory_order_relaxed);
  }

  // Releases the caller's permit early, because its frames wait for a stalled disk or replica. The number of such
  // replacements is bounded like that of the permits. Call end_replacement() when those frames have been released.
  [[nodiscard]] bool try_replace() {
    if (replaced_.fetch_add(1, std::memory_order_relaxed) >= terms().permits) {
      end_replacement();
      return false;
    }
    release();
    return true;
  }
  void end_replacement() { replaced_.fetch_sub(1, std::memory_order_relaxed); }
  [[nodiscard]] bool has_replacements() const { return replaced_.load(std::memory_order_relaxed) > 0; }

 private:
  static constexpr uint64_t kContendedNs = 250'000'000;

  [[nodiscard]] Terms terms() const {
    if (!restricted_.load(std::memory_order_relaxed)) return terms_;
    return {.allowance = std::min(terms_.allowance, size_t{4} << 20), .permits = 1};
  }

  const Terms terms_;
  std::atomic<bool> restricted_ = false;
  std::atomic<size_t> held_ = 0;
  std::atomic<size_t> replaced_ = 0;
  std::atomic<uint64_t> contended_until_ns_ = 0;
};

}  // namespace pelton::broker
