// MarkerResults collects the results of one or more transaction markers, and reports them together.
//
// The callbacks of the markers own it, and all of them run on one shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "broker/core/shard/transaction_channel.h"
#include "reactor/core/loop.h"

namespace pelton::broker {

class MarkerResults {
 public:
  MarkerResults(size_t count, coordinator::TransactionChannel::MarkersCallback done)
      : errors_(count, proto::ErrorCode::kRequestTimedOut), pending_(count), done_(std::move(done)) {}

  void set(size_t position, proto::ErrorCode error) {
    errors_[position] = error;
    if (--pending_ == 0) report();
  }
  void report_after(Loop& loop, uint64_t delay_ns) { loop.timers().start(timeout_, loop.now_ns() + delay_ns); }

 private:
  void report() {
    if (done_) std::exchange(done_, nullptr)(errors_);
  }

  std::vector<proto::ErrorCode> errors_;
  size_t pending_;
  coordinator::TransactionChannel::MarkersCallback done_;
  Timer timeout_ = Timer::bind<&MarkerResults::report>(this);
};

}  // namespace pelton::broker
