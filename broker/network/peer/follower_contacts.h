// The time at which each other broker last sent any Fetch request to this one, or was unfenced. Any thread may use it.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

namespace pelton::broker {

class FollowerContacts {
 public:
  void record(int32_t broker, uint64_t now_ns) {
    std::atomic<uint64_t>& entry = fetched_ns_[static_cast<size_t>(broker) % kEntries];
    if (now_ns < entry.load(std::memory_order_relaxed) + kResolutionNs) return;
    entry.store(now_ns, std::memory_order_relaxed);
  }
  [[nodiscard]] uint64_t last_fetch_ns(int32_t broker) const {
    return fetched_ns_[static_cast<size_t>(broker) % kEntries].load(std::memory_order_relaxed);
  }

 private:
  // Shards write an entry at most this often, so that they do not contend for its cache line.
  static constexpr uint64_t kResolutionNs = 100'000'000;
  // Brokers whose ids differ by a multiple of this prime share an entry, so one of them passes for running too.
  static constexpr size_t kEntries = 1021;

  std::array<std::atomic<uint64_t>, kEntries> fetched_ns_{};
};

}  // namespace pelton::broker
