// RemoteWaiter calls back when a RemoteWait has ended, its deadline has passed, or the partition or the shard stops.
//
// It belongs to the shard of the partition. Destroying it cancels the wait.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "broker/core/metadata/replica_key.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/remote_cache/remote_wait.h"

namespace pelton::broker {

class RemoteWaiter {
 public:
  // `resume` may destroy the waiter.
  RemoteWaiter(BrokerShard& here, Partition& partition, RemoteWait wait, uint64_t deadline_ns,
               std::function<void()> resume)
      : here_(here),
        key_{partition.topic_id(), partition.id().partition},
        wait_(std::move(wait)),
        resume_(std::move(resume)) {
    watch_.owner = this;
    watch_.moved = [](PartitionWatch& told) { static_cast<RemoteWaiter*>(told.owner)->on_notified(); };
    partition.watch(watch_);
    here.shard.loop().timers().start(timer_, deadline_ns);
  }
  RemoteWaiter(const RemoteWaiter&) = delete;
  RemoteWaiter& operator=(const RemoteWaiter&) = delete;

 private:
  void on_notified() {
    Partition* partition = here_.partitions->find(key_.topic_id, key_.index);
    if (wait_->ended || here_.stopping || partition == nullptr || partition->retired()) return finish();
    partition->watch(watch_);
  }

  void finish() {
    watch_.unlink();
    here_.shard.loop().timers().cancel(timer_);
    std::exchange(resume_, nullptr)();
  }

  BrokerShard& here_;
  ReplicaKey key_;
  RemoteWait wait_;
  std::function<void()> resume_;
  PartitionWatch watch_;
  Timer timer_ = Timer::bind<&RemoteWaiter::finish>(this);
};

}  // namespace pelton::broker
