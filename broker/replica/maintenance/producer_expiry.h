// ProducerExpiry drops the state of idle producers from the logs of one shard, every
// producer.id.expiration.check.interval.ms. It bounds the logs and producers of each event loop iteration.
//
// Owner shard: one instance on each shard.
#pragma once

#include <cstddef>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_walk.h"
#include "reactor/core/shard.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

class ProducerExpiry {
 public:
  // An iteration starts no further log after this many producers.
  static constexpr size_t kMaxProducersPerIteration = 16'384;

  explicit ProducerExpiry(BrokerShard& here);

  // Schedules the next check.
  void start();

 private:
  void begin_check();
  void continue_check(Shard& shard);

  BrokerShard& here_;
  Timer timer_;
  Message continue_check_;
  PartitionWalk walk_;
};

}  // namespace pelton::broker
