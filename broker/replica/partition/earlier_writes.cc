#include "broker/replica/partition/earlier_writes.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/replica.h"

namespace pelton::broker {

bool EarlierWrites::are_pending(const BrokerShard& here, Partition& partition) {
  if (partition.retired() || !partition.is_leader() || partition.log().failed()) return false;
  if (!partition.warming() && partition.high_watermark().offset >= partition.log().next_offset()) return false;
  // Any follower that holds back the high watermark would lower this result.
  return !partition.is_replicated() ||
         partition.replica()->isr_state()->committed_end(INT64_MAX, isr_context(here)) == INT64_MAX;
}

int64_t EarlierWrites::without_later(Partition& partition, int64_t limit, int64_t end) {
  return limit <= end ? limit : std::min(limit, std::max(end, partition.log().log_start_offset()));
}

EarlierWrites::EarlierWrites(BrokerShard& here, Partition& partition, Done done)
    : here_(here), partition_(partition), done_(std::move(done)) {
  here.start_timer(timeout_, kMaxWaitNs);
  waiter_.owner = this;
  if (!partition.warming()) {
    wait_for_commit();
    return;
  }
  // The earlier batches have no offsets yet. This waiter runs after their appends, and before those of later batches.
  waiter_.done = [](void* owner, proto::ErrorCode error) {
    auto& self = *static_cast<EarlierWrites*>(owner);
    if (error != proto::ErrorCode::kNone) return self.end_wait();
    self.wait_for_commit();
  };
  partition.wait_warm(waiter_);
}

void EarlierWrites::wait_for_commit() {
  end_ = waiter_.offset = partition_.log().next_offset();
  if (!are_pending(here_, partition_)) return end_wait();
  waiter_.done = [](void* owner, proto::ErrorCode) { static_cast<EarlierWrites*>(owner)->end_wait(); };
  partition_.wait_committed(waiter_);
}

// A waiter runs inside an operation of the log, which `done` may change. One sync can also end thousands of waits.
void EarlierWrites::end_wait() {
  waiter_.unlink();
  Loop& loop = here_.shard.loop();
  loop.timers().cancel(timeout_);
  loop.budget().defer(finish_);
}

void EarlierWrites::finish() { std::exchange(done_, nullptr)(end_); }

}  // namespace pelton::broker
