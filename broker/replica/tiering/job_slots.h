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
  JobSlots(OrderedBudget& budget, size_t shard, size_t shards) : budget_(budget), shard_(shard), alone_(shards == 1) {}

  // A shard leaves half of the slots to the others, but may run two jobs, so that one slow job does not stop it.
  [[nodiscard]] bool below_shard_limit(int32_t limit) const {
    return running_ < (alone_ || limit == 1 ? limit : std::max(2, limit / 2));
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
  bool alone_;
  bool reserved_ = false;
  int32_t running_ = 0;
};

}  // namespace pelton::broker
