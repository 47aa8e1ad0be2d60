// JobSlots admits one shard's uploads or deletions under a limit for the whole broker.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/replica/remote/ordered_budget.h"
#include "reactor/base/check.h"

namespace pelton::broker {

class JobSlots {
 public:
  JobSlots(OrderedBudget& budget, size_t shard, size_t shards) : budget_(budget), shard_(shard), shards_(shards) {}

  // A shard may run its equal share of the jobs, and at least two, so that one slow job does not stop it. It gets more
  // only from the first half of the slots, so that the stuck jobs of a few shards do not stop the others.
  [[nodiscard]] bool below_shard_limit(int32_t limit) const {
    const auto slots = static_cast<uint64_t>(limit);
    const uint64_t share = std::min(slots, std::max<uint64_t>(2, slots / shards_));
    return running_ < share || budget_.used() - (reserved_ ? 1 : 0) < slots / 2;
  }
  // Reserves a slot for the next job. After a failure, the caller must try again or cancel.
  bool reserve(int32_t limit) {
    reserved_ = reserved_ || budget_.reserve_or_queue(shard_, 1, static_cast<uint64_t>(limit));
    return reserved_;
  }
  // Returns the reserved slot, or leaves the queue for it.
  void cancel() {
    budget_.cancel(shard_);
    if (std::exchange(reserved_, false)) budget_.release(1);
  }

  void start_job() {
    CHECK(reserved_, "a job of tiered storage starts without a slot");
    reserved_ = false;
    ++running_;
  }
  void end_job() {
    --running_;
    budget_.release(1);
  }

 private:
  OrderedBudget& budget_;
  size_t shard_;
  size_t shards_;
  bool reserved_ = false;
  uint64_t running_ = 0;
};

}  // namespace pelton::broker
