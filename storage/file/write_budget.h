// WriteBudget bounds the bytes that one disk still has to write for producers and followers, across all shards
// (docs/design/disk.md#the-bound). The bound is what the disk writes within the horizon, at its measured speed.
//
// Each WriteGate reports its part of those bytes, and keeps the writers that have to wait. No call blocks.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>

namespace pelton::storage {

// A copy is a replica that catches up while no commit waits for it. All other writes are live.
enum class WriteClass : uint8_t { kLive, kCopy };

class WriteBudget {
 public:
  // The shortest horizon suits a disk whose syncs take up to 4 ms.
  static constexpr uint64_t kMinHorizonNs = 40'000'000;
  static constexpr uint64_t kMaxHorizonNs = 250'000'000;
  // A writer is small while it needs at most one of this many units of the bound in each horizon. Shards report only
  // whole units of the smallest bound, so those with a light load share no cache line.
  static constexpr uint64_t kUnits = 16;

  WriteBudget() { set_min_bound(uint64_t{1} << 20); }
  // A simulation lowers it, so that its small loads reach the bound. Call it before the first write.
  void set_min_bound(uint64_t bytes);
  [[nodiscard]] uint64_t min_bound() const { return min_bound_; }

  [[nodiscard]] uint64_t bound() const { return bound_.load(std::memory_order_relaxed); }
  [[nodiscard]] uint64_t horizon_ns() const;
  [[nodiscard]] uint64_t unloaded_sync_ns() const { return unloaded_sync_ns_.load(std::memory_order_relaxed); }
  // Syncs, steps and bulk entries start only while less than this time is in flight at the device.
  [[nodiscard]] uint64_t in_flight_limit_ns() const { return horizon_ns() / 2; }
  [[nodiscard]] uint64_t unwritten_bytes() const;
  // Returns whether live writes need all of the disk's bandwidth.
  [[nodiscard]] bool is_saturated() const { return 2 * used_bytes(WriteClass::kLive) >= bound(); }

  // Returns the time in which the disk writes that many bytes.
  [[nodiscard]] uint64_t time_for(uint64_t bytes) const;
  // Returns how long one sync of that many bytes may take.
  [[nodiscard]] uint64_t drain_ns(uint64_t bytes) const { return 2 * time_for(bytes); }
  // Returns that for the backlog which the disk had when it last wrote something.
  [[nodiscard]] uint64_t drain_ns() const { return drain_ns_; }

  // Changes a gate's part. The disk has written `written_bytes` of it since the gate's last call.
  void report(WriteClass kind, uint64_t from_bytes, uint64_t to_bytes, uint64_t written_bytes, uint64_t now_ns);
  // Changes a gate's number of logs with unwritten bytes.
  void report_logs(uint64_t from, uint64_t to) { logs_ += to - from; }
  // Reports a journal round or a sync that has ended now.
  void note_sync(uint64_t took_ns, uint64_t now_ns);

  // A gate holds a ticket for its first waiter, so that the gates of a disk are served in order.
  uint64_t take_ticket(WriteClass kind, uint64_t bytes);
  void return_ticket(WriteClass kind, uint64_t bytes);
  // Returns whether the bytes may be appended now. A writer without a ticket comes after all that have one.
  [[nodiscard]] bool has_room(WriteClass kind, uint64_t bytes, uint64_t ticket = UINT64_MAX) const;
  // Takes the bytes from the share that small writers have beyond the bound, unless that is used up.
  bool take_reserve(uint64_t bytes, uint64_t now_ns);

 private:
  struct Account {
    std::atomic<uint64_t> unwritten_bytes{0};
    // These are the sums of the bytes of all tickets that have been taken and returned.
    std::atomic<uint64_t> taken_bytes{0};
    std::atomic<uint64_t> returned_bytes{0};
  };

  [[nodiscard]] uint64_t used_bytes(WriteClass kind) const;
  void measure(uint64_t written_bytes, uint64_t took_ns);

  // Every append reads these, and a light load changes none of them.
  uint64_t min_bound_ = 0;
  std::array<Account, 2> accounts_;
  std::atomic<uint64_t> logs_{0};
  std::atomic<uint64_t> bound_{0};
  std::atomic<double> ns_per_byte_{0};
  std::atomic<uint64_t> progress_ns_{0};  // The disk has last written something, or has got work, at this time.
  std::atomic<uint64_t> drain_ns_{0};
  std::atomic<uint64_t> reserve_used_until_ns_{0};

  alignas(64) std::atomic<uint64_t> unloaded_sync_ns_{0};
  std::atomic<uint64_t> unmeasured_bytes_{0};
  std::atomic<uint64_t> unmeasured_ns_{0};
  // The thread that has set `measuring_` uses the two sums, in which older samples fade.
  std::atomic<bool> measuring_{false};
  double measured_bytes_ = 0;
  double measured_ns_ = 0;
  double measured_logs_ = 0;
};

}  // namespace pelton::storage
