// The token buckets of all quotas, in one table of fixed size that every shard uses without a lock.
//
// A bucket is a single atomic word: the time at which it will be full again. Usage moves that time forward by its cost,
// which is the time that the quota needs to allow it. A full bucket holds no information, so another key may take its
// slot, and nothing has to expire it. A key is stored in one of the 8 slots of its set.
//
// If shards race for a free slot, one charge may go to the wrong bucket. Later lookups agree again, because they all
// take the first slot that has the key.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

namespace pelton::broker::quota {

inline constexpr uint64_t kNsPerMs = 1'000'000;
inline constexpr uint64_t kNsPerSecond = 1'000'000'000;
// No bucket is further than this from being full, so its time cannot overflow and a throttle time fits its field.
inline constexpr uint64_t kMaxBacklogNs = 86'400 * kNsPerSecond;

struct BucketKey {
  uint64_t id = 0;
  // Keys with the same owner share one bucket while their set is full.
  uint64_t owner = 0;
  // Clients can invent any number of such keys. They have their own sets, so they cannot displace the others.
  bool chosen_by_client = false;

  friend bool operator==(const BucketKey&, const BucketKey&) = default;
};

// Returns the time at which a bucket is full after `cost_ns` more. The backlog grows to at most `max_backlog_ns`.
uint64_t add_cost(uint64_t full_at_ns, uint64_t now_ns, uint64_t cost_ns, uint64_t max_backlog_ns);

class BucketTable {
 public:
  static constexpr size_t kWays = 8;
  static constexpr size_t kDefaultSets = 4096;

  // There are `sets` sets for each value of BucketKey::chosen_by_client. `secret` keeps clients from aiming at a slot.
  explicit BucketTable(uint64_t secret, size_t sets = kDefaultSets);

  [[nodiscard]] uint64_t hash(uint64_t seed, std::string_view text) const;

  // Both return the backlog: the time until the bucket is full again.
  [[nodiscard]] uint64_t backlog_ns(const BucketKey& key, uint64_t now_ns);
  uint64_t charge(const BucketKey& key, uint64_t now_ns, uint64_t cost_ns, uint64_t max_backlog_ns = kMaxBacklogNs);

 private:
  // The words are accessed through std::atomic_ref.
  struct Set {
    std::array<uint64_t, kWays> ids;
    std::array<uint64_t, kWays> full_at_ns;
    uint64_t overflow_full_at_ns;  // It is selected by BucketKey::owner.
  };
  struct Unmap {
    size_t bytes;
    void operator()(Set* sets) const;
  };

  Set& set_of(uint64_t hashed, bool chosen_by_client);
  uint64_t* find(const BucketKey& key, uint64_t now_ns, bool insert);

  uint64_t secret_;
  size_t set_count_;
  // They are mapped, so that unused pages take no memory. The allocator's calloc would touch them all.
  std::unique_ptr<Set, Unmap> sets_;
};

}  // namespace pelton::broker::quota
