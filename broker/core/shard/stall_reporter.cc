#include "broker/core/shard/stall_reporter.h"

#include <algorithm>
#include <vector>

#include "broker/core/common/waits.h"
#include "reactor/base/event_log.h"

namespace pelton::broker {
namespace {

constinit EventKind loop_stall_event{"loop_stall", "The event loop stalled"};

void log_stall(ShardId shard, const StalledIteration& iteration) {
  const LoopStall& stall = iteration.stall;
  std::vector<EventField> off_cpu;
  if (stall.asleep_ns) off_cpu.emplace_back("asleep_us", *stall.asleep_ns / 1000);
  if (stall.no_core_ns) off_cpu.emplace_back("no_core_us", *stall.no_core_ns / 1000);
  loop_stall_event.log({{"shard", shard},
                        {"duration_us", stall.duration_ns / 1000},
                        {"cause", iteration.cause},
                        {"work", stall.work},
                        {"api", iteration.api},
                        {"client_id", iteration.client_id.view()},
                        {"cpu_us", stall.cpu_ns / 1000}},
                       off_cpu);
}

}  // namespace

std::string_view cause_of_stall(const LoopStall& stall) {
  if (!stall.no_core_ns || !stall.asleep_ns) return stall.cpu_ns >= stall.duration_ns / 2 ? "computing" : "off_cpu";
  if (stall.cpu_ns >= std::max(*stall.no_core_ns, *stall.asleep_ns)) return "computing";
  if (*stall.no_core_ns >= *stall.asleep_ns) return "no_core";
  return stall.while_waiting ? "paused" : "asleep_in_kernel";
}

StallReporter::~StallReporter() {
  shard_.loop().monitor().set_observer(nullptr);
  if (watched_shard.monitor == &shard_.loop().monitor()) watched_shard = {};
}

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
  if (loop_stall_event.admit()) log_stall(shard_.id(), iteration);
}

}  // namespace pelton::broker
