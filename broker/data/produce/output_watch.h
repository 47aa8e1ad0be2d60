// Keeps the recompressed batches of a stalled request from exhausting the worker pool's memory. If they are still not
// written after kOverdueNs while that memory is scarce, they are charged to the shard's request memory instead.
//
// It is state of its request, on the home shard. Only a request whose jobs have produced output has one.
#pragma once

#include <cstddef>

#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

struct ProduceState;

class OutputWatch {
 public:
  explicit OutputWatch(ProduceState& state);

  // Call this when the batches are freed. Returns whether the request's loan still covers them.
  bool end();

 private:
  void start_timer();
  void on_overdue();

  ProduceState& state_;
  size_t charged_ = 0;  // The bytes that the request memory has taken over.
  Timer timer_ = Timer::bind<&OutputWatch::on_overdue>(this);
};

}  // namespace pelton::broker
