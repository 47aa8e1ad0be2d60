#include "broker/core/shard/stall_log.h"

#include <algorithm>
#include <vector>

#include "reactor/base/event_log.h"

namespace pelton::broker {
namespace {

constinit EventKind loop_stall_event{"loop_stall", "The event loop stalled"};
constinit EventKind freeze_event{"machine_freeze", "The machine did not run the broker"};

void add_interval_fields(std::vector<EventField>& fields, uint64_t ago_ns, uint64_t count, const CpuLosses& lost) {
  fields.insert(fields.end(), {{"ago_ms", ago_ns / ns_of_ms(1)}, {"count", count}});
  if (lost.steal_ns > 0) fields.emplace_back("steal_us", lost.steal_ns / 1000);
  if (lost.throttled_ns > 0) fields.emplace_back("throttled_us", lost.throttled_ns / 1000);
}

}  // namespace

// Most virtual machines have a little steal time, which explains no long freeze.
std::string_view cause_of_freezes(uint64_t frozen_ns, const CpuLosses& lost) {
  if (2 * std::max(lost.steal_ns, lost.throttled_ns) < frozen_ns) return "unknown";
  return lost.steal_ns > lost.throttled_ns ? "steal_time" : "cgroup_throttling";
}

void StallLog::add_stall(ShardId shard, const StalledIteration& iteration) {
  const LoopStall& stall = iteration.stall;
  due_ns_ = due_ns_.value_or(stall.began_ns + stall.duration_ns + kIntervalNs);
  ++stalls_;
  if (stall.duration_ns <= longest_stall_.stall.duration_ns) return;
  shard_ = shard;
  longest_stall_ = iteration;
}

void StallLog::add_freeze(TimeSpan freeze) {
  due_ns_ = due_ns_.value_or(freeze.to_ns + kIntervalNs);
  ++freezes_;
  frozen_ns_ += freeze.length_ns();
  if (freeze.length_ns() > longest_freeze_.length_ns()) longest_freeze_ = freeze;
}

void StallLog::write(uint64_t now_ns, const CpuLosses& lost) const {
  if (stalls_ > 0 && loop_stall_event.admit()) {
    const LoopStall& stall = longest_stall_.stall;
    std::vector<EventField> fields;
    if (stall.asleep_ns) fields.emplace_back("asleep_us", *stall.asleep_ns / 1000);
    if (stall.no_core_ns) fields.emplace_back("no_core_us", *stall.no_core_ns / 1000);
    add_interval_fields(fields, time_between(stall.began_ns + stall.duration_ns, now_ns), stalls_, lost);
    loop_stall_event.log({{"shard", shard_},
                          {"duration_us", stall.duration_ns / 1000},
                          {"cause", longest_stall_.cause},
                          {"work", stall.work},
                          {"api", longest_stall_.api},
                          {"client_id", longest_stall_.client_id.view()},
                          {"cpu_us", stall.cpu_ns / 1000}},
                         fields);
  }
  if (freezes_ > 0 && freeze_event.admit()) {
    std::vector<EventField> fields;
    add_interval_fields(fields, time_between(longest_freeze_.to_ns, now_ns), freezes_, lost);
    freeze_event.log(
        {{"duration_us", longest_freeze_.length_ns() / 1000}, {"cause", cause_of_freezes(frozen_ns_, lost)}}, fields);
  }
}

}  // namespace pelton::broker
