// RemoteBudgets holds the cache space and the job slots of tiered storage, which all shards share without a lock.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/replica/remote/ordered_budget.h"
#include "broker/replica/remote/store_identity.h"

namespace pelton {
class Message;
}

namespace pelton::broker {

struct RemoteBudgets {
  RemoteBudgets(size_t shards, size_t spare_files)
      : copies(shards),
        deletions(shards),
        chunk_bytes(shards),
        max_borrowed_files(spare_files),
        reclaimers(shards),
        known_objects(shards) {}

  OrderedBudget copies;
  OrderedBudget deletions;
  OrderedBudget chunk_bytes;
  OrderedBudget borrowed_files{0};  // No shard queues for these, because each has some descriptors of its own.
  size_t max_borrowed_files;

  // Each of these is a sum of one Contribution per shard.
  std::atomic<uint64_t> active_bytes{0};
  std::atomic<uint64_t> pinned_bytes{0};
  std::atomic<uint64_t> claimed_bytes{0};
  std::atomic<uint64_t> index_bytes{0};

  // A shard that holds chunks stores a message here. A shard that lacks space takes the message and sends it back.
  std::vector<std::atomic<Message*>> reclaimers;

  KnownObjects known_objects;  // Unlike the other members, it has a mutex.
};

// One shard's part of a broker-wide sum.
class Contribution {
 public:
  explicit Contribution(std::atomic<uint64_t>& sum) : sum_(sum) {}

  void set(uint64_t part) {
    if (part != part_) sum_ += part - std::exchange(part_, part);
  }
  [[nodiscard]] uint64_t sum() const { return sum_; }
  [[nodiscard]] uint64_t others() const { return sum_ - part_; }

 private:
  std::atomic<uint64_t>& sum_;
  uint64_t part_ = 0;
};

}  // namespace pelton::broker
