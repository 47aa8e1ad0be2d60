#include "broker/core/shard/stall_reporter.h"

#include <algorithm>

#include "broker/core/common/waits.h"
#include "broker/core/shard/freeze_watch.h"
#include "reactor/base/duration.h"
#include "reactor/base/log.h"

namespace pelton::broker {

std::string_view cause_of_stall(const LoopStall& stall) {
  if (2 * stall.frozen_ns > stall.duration_ns && 2 * stall.no_core_ns.value_or(0) < stall.duration_ns) return "paused";
  if (!stall.no_core_ns || !stall.asleep_ns) return stall.cpu_ns >= stall.duration_ns / 2 ? "computing" : "off_cpu";
  if (stall.cpu_ns >= std::max(*stall.no_core_ns, *stall.asleep_ns)) return "computing";
  if (*stall.no_core_ns >= *stall.asleep_ns) return "no_core";
  return stall.while_waiting ? "paused" : "asleep_in_kernel";
}

StallReporter::~StallReporter() {
  shard_.loop().monitor().set_observer(nullptr);
  if (watched_shard.monitor == &shard_.loop().monitor()) watched_shard = {};
}

void StallReporter::start(FreezeWatch& watch) {
  watch_ = &watch;
  shard_.loop().monitor().set_observer(this);
}

// Most of a freeze that makes a request slow then lies after the watch's deadline. The default costs 8 wake-ups a
// second.
void StallReporter::watch_for_freezes() {
  watch_->keep_watching(std::max(ns_of_ms(slow_request_ms_) / 4, ns_of_ms(1)), shard_.loop().now_ns());
}

TimeSpan StallReporter::last_freeze(uint64_t now_ns) { return watch_->last_freeze(now_ns); }

// The monitor calls this on the shard's thread, from its first iteration on.
ThreadTimes StallReporter::thread_times() {
  watched_shard = {&shard_.loop().monitor(), shard_.id()};
  return clocks_.read();
}

void StallReporter::note_long_handler(proto::ApiKey api, std::string_view client_id, uint64_t took_ns) {
  const uint64_t iteration_ns = shard_.loop().now_ns();
  if (longest_.iteration_ns == iteration_ns && longest_.took_ns >= took_ns) return;
  longest_ = {iteration_ns, took_ns, api, CutText<kKeptClientIdBytes>(client_id)};
}

void StallReporter::on_stall(const LoopStall& stall) {
  StalledIteration iteration{.stall = stall, .cause = cause_of_stall(stall)};
  if (longest_.iteration_ns == stall.began_ns && longest_.took_ns >= stall.duration_ns / 2) {
    iteration.api = proto::find_api(static_cast<int16_t>(longest_.api))->name;
    iteration.client_id = longest_.client_id;
  }
  history_.stalls.add(iteration, stall.began_ns + stall.duration_ns, shard_.loop().wall_ms());
  if (log_enabled(LogLevel::kInfo)) watch_->add_stall(shard_.id(), iteration);
}

}  // namespace pelton::broker
