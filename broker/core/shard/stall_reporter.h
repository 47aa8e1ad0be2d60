// StallReporter adds the stalls of one shard's event loop to the shard's history, and passes them on to the log.
#pragma once

#include <cstdint>
#include <string_view>

#include "broker/core/shard/delay_history.h"
#include "proto/messages/api.h"
#include "reactor/core/shard.h"
#include "reactor/core/stall_monitor.h"
#include "reactor/linux/thread_clocks.h"

namespace pelton::broker {

class FreezeWatch;

// Returns the value of the field `cause`.
std::string_view cause_of_stall(const LoopStall& stall);

class StallReporter final : public StallObserver {
 public:
  // A handler that takes less cannot account for most of a stall.
  static constexpr uint64_t kLongHandlerNs = StallMonitor::kStallNs / 2;

  StallReporter(Shard& shard, DelayHistory& history, const int32_t& slow_request_ms)
      : shard_(shard), history_(history), slow_request_ms_(slow_request_ms) {}
  StallReporter(const StallReporter&) = delete;
  StallReporter& operator=(const StallReporter&) = delete;
  ~StallReporter();

  // Call it only for a shard with a thread of its own and the machine's clock, before that thread starts.
  void start(FreezeWatch& watch);
  void note_long_handler(proto::ApiKey api, std::string_view client_id, uint64_t took_ns);

  uint64_t coarse_now_ns() override { return coarse_monotonic_ns(); }
  ThreadTimes thread_times() override;
  void on_stall(const LoopStall& stall) override;
  void watch_for_freezes() override;
  TimeSpan last_freeze(uint64_t now_ns) override;

 private:
  struct Handler {
    uint64_t iteration_ns = 0;  // The iteration in which it ran began at this time.
    uint64_t took_ns = 0;
    proto::ApiKey api{};
    CutText<kKeptClientIdBytes> client_id;
  };

  Shard& shard_;
  DelayHistory& history_;
  const int32_t& slow_request_ms_;
  FreezeWatch* watch_ = nullptr;
  ThreadClocks clocks_;
  Handler longest_;
};

}  // namespace pelton::broker
