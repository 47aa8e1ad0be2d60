// EarlierWrites waits until the high watermark has passed the batches that reached a partition before it was created.
//
// A write with acks=1 is acknowledged before its sync, so a request that depends on the end of the log would otherwise
// miss a record whose offset its client already has. See docs/design/produce.md#requests-that-follow-a-write.
//
// It belongs to the partition's shard, and may outlive the partition. Destroying it cancels the wait.
#pragma once

#include <cstdint>
#include <functional>

#include "broker/replica/partition/partition.h"
#include "reactor/base/duration.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

struct BrokerShard;

class EarlierWrites {
 public:
  static constexpr uint64_t kMaxWaitNs = ns_of_ms(1'000);
  static constexpr int64_t kUnknownEnd = INT64_MAX;

  // `end` is the offset at which the later writes begin, or kUnknownEnd if the earlier ones were never appended.
  using Done = std::move_only_function<void(int64_t end)>;

  // Returns whether the partition has uncommitted writes that wait only for this broker's disk.
  [[nodiscard]] static bool are_pending(const BrokerShard& here, Partition& partition);
  // Lowers the high watermark or the last stable offset to `end`, but not below the log start.
  [[nodiscard]] static int64_t without_later(Partition& partition, int64_t limit, int64_t end);

  // are_pending() must be true. `done` runs once from the loop, and may destroy this object. It also runs after
  // kMaxWaitNs, a failed write, a change of leader or a deletion, so it must find and check the partition again.
  EarlierWrites(BrokerShard& here, Partition& partition, Done done);
  EarlierWrites(const EarlierWrites&) = delete;
  EarlierWrites& operator=(const EarlierWrites&) = delete;
  ~EarlierWrites() = default;

 private:
  void wait_for_commit();
  void end_wait();
  void finish();

  BrokerShard& here_;
  Partition& partition_;  // It is valid only while it holds or calls the waiter.
  Done done_;
  int64_t end_ = kUnknownEnd;
  CommitWaiter waiter_;
  Timer timeout_ = Timer::bind<&EarlierWrites::end_wait>(this);
  DeferredWork finish_ = DeferredWork::bind<&EarlierWrites::finish>(this);
};

}  // namespace pelton::broker
