// OrderedBudget is an amount that all shards reserve from, first come first served, without a lock.
//
// A shard whose reservation fails keeps its place in the queue, and must try again or cancel. Later shards may take
// only what earlier ones do not wait for. No shard can therefore starve, and a stalled one withholds only its own
// amount.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace pelton::broker {

class OrderedBudget {
 public:
  explicit OrderedBudget(size_t shards) : places_(shards) {}

  // Only the shard itself may pass its id.
  bool reserve_or_queue(size_t shard, uint64_t amount, uint64_t limit);
  void cancel(size_t shard);
  // Reserves behind all queued shards, and does not join them.
  bool try_reserve(uint64_t amount, uint64_t limit) { return reserve(kNotQueued, amount, limit); }
  void release(uint64_t amount) { used_ -= amount; }

  [[nodiscard]] uint64_t used() const { return used_; }
  // Returns the sum that the queued shards wait for.
  [[nodiscard]] uint64_t awaited() const { return awaited_before(kNotQueued); }
  // Returns whether another shard is queued ahead of this one.
  [[nodiscard]] bool is_behind(size_t shard) const { return awaited_before(places_[shard].ticket) > 0; }

 private:
  static constexpr uint64_t kNotQueued = UINT64_MAX;

  struct Place {
    std::atomic<uint64_t> ticket{kNotQueued};
    std::atomic<uint64_t> amount{0};
  };

  [[nodiscard]] uint64_t awaited_before(uint64_t ticket) const;
  bool reserve(uint64_t ticket, uint64_t amount, uint64_t limit);

  std::vector<Place> places_;
  std::atomic<uint64_t> next_ticket_{0};
  std::atomic<uint64_t> used_{0};
};

}  // namespace pelton::broker
