// ProducerExpiry drops the state of idle producers from the logs of one shard, every
// producer.id.expiration.check.interval.ms. A check runs within the work budget, also inside a large log.
//
// Owner shard: one instance on each shard.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_walk.h"
#include "reactor/core/timer_wheel.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class ProducerExpiry {
 public:
  explicit ProducerExpiry(BrokerShard& here) : here_(here) {}

  // Schedules the next check.
  void start();

 private:
  void begin_check();
  void continue_check();
  Partition* next_partition(WorkStep& step);

  BrokerShard& here_;
  PartitionWalk walk_;
  std::optional<ReplicaKey> unfinished_;  // The check continues in this log, at cursor_.
  int64_t cursor_ = -1;
  Timer timer_ = Timer::bind<&ProducerExpiry::begin_check>(this);
  DeferredWork rest_ = DeferredWork::bind<&ProducerExpiry::continue_check>(this);
};

}  // namespace pelton::broker
