// ProducerEviction evicts the longest idle producers of the whole broker when their budget is 3/4 full.
//
// Each shard has one instance, and the shard that notices the shortage first leads the eviction. A pass visits the logs
// of all shards in bounded steps, evicts up to a cutoff time, and finds the cutoff of the next pass. Without a shortage
// no timer runs.
#pragma once

#include <cstdint>

#include "broker/core/shard/broker_shard.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

class ProducerEviction {
 public:
  explicit ProducerEviction(BrokerShard& here) : here_(here) {}
  ProducerEviction(const ProducerEviction&) = delete;
  ProducerEviction& operator=(const ProducerEviction&) = delete;
  ~ProducerEviction() { here_.storage.on_producers_added = nullptr; }

  void start();

 private:
  void check_budget();
  void begin_pass();
  void end_pass(int64_t oldest_write_ms);
  void end_pause();

  BrokerShard& here_;
  int64_t cutoff_ms_ = INT64_MIN;
  Timer timer_ = Timer::bind<&ProducerEviction::begin_pass>(this);
  Timer pause_ = Timer::bind<&ProducerEviction::end_pause>(this);
};

}  // namespace pelton::broker
