#include "broker/replica/isr/isr_shard.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/replica/isr/isr_sender.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

constexpr size_t kIsrCheckCost = 2;
constexpr uint64_t kMinCheckIntervalNs = 10'000'000;

bool goes_back(const IsrState& state, const FollowerFetch& fetch) {
  return std::ranges::any_of(state.followers(), [&](const FollowerFetch& known) {
    return known.id == fetch.id &&
           (fetch.end_offset < known.end_offset || fetch.log_start_offset < known.log_start_offset);
  });
}

}  // namespace

IsrShard::IsrShard(BrokerShard& here, PeerShard& peers, ReplicationThrottle throttle, FollowerContacts& contacts,
                   IntactQuery query)
    : here_(here),
      peers_(peers),
      throttle_(throttle),
      contacts_(contacts),
      isolated_(here.shard.loop(), LogLevel::kWarn, "partitions get no fetches from their followers on this shard"),
      changes_(here.shard.loop().budget(), ChangeWalk::Scope::kTopics,
               std::bind_front(&IsrShard::check_if_recovering, this)),
      laggards_(here, std::move(query), std::bind_front(&IsrShard::submit, this)),
      stall_limit_ns_(laggards_.limit_ns()) {}

IsrShard::~IsrShard() = default;

void IsrShard::on_contact(int32_t broker) { contacts_.record(broker, here_.shard.loop().now_ns()); }

void IsrShard::on_fetch(Partition& partition, const FollowerFetch& fetch) {
  IsrState& state = *partition.replica()->isr_state();
  if (state.is_overtaken(fetch)) return;
  const IsrContext context = isr_context(here_);
  const bool maybe_late = goes_back(state, fetch);
  state.on_fetch(fetch, context);
  const uint64_t limit_ns = laggards_.limit_ns();
  if (limit_ns > 0) state.advance_probation(fetch.id, partition.high_watermark().offset, limit_ns, context.now_ns);
  // The fetch may come from an abandoned connection. The live session must then visit the partition to correct it.
  if (maybe_late) partition.end_waits();
  if (state.propose_recovery(context) ||
      state.propose_expansion(fetch.id, partition.high_watermark().offset, context)) {
    submit(partition);
  }
  partition.replica()->update();
  if (limit_ns > 0) laggards_.watch(partition);
}

// A follower may hold back a partition already, and then no fetch starts the watch.
void IsrShard::on_config_changed() {
  if (std::exchange(stall_limit_ns_, laggards_.limit_ns()) == laggards_.limit_ns() || stopped_) return;
  laggards_.on_limit_changed();
  // The first catalog starts the checks anyway.
  if (brokers_) check_after(0);
}

void IsrShard::on_catalog_applied(BrokerShard& here) {
  if (stopped_) return;
  // A follower outside the ISR stops holding back the high watermark when it is fenced.
  if (std::exchange(brokers_, here.catalog->brokers()) != here.catalog->brokers()) check_after(0);
  changes_.follow(here.catalog);
}

void IsrShard::check_if_recovering(const TopicInfo& topic, const PartitionInfo& info) {
  if (stopped_ || !info.extra || info.extra->leader_recovery_state == 0) return;
  if (Partition* partition = here_.partitions->find_current(topic.id, info.index)) check(*partition);
}

// Followers cannot fetch from now on, so requests that wait for them would delay the shutdown until they time out.
void IsrShard::stop() {
  stopped_ = true;
  here_.shard.loop().timers().cancel(timer_);
  rest_.cancel();
  laggards_.stop();
  sender_.reset();
  here_.partitions->for_each([](Partition& partition) { partition.replica()->stop(); });
}

void IsrShard::check_after(uint64_t delay_ns) { here_.start_timer(timer_, delay_ns); }

void IsrShard::check_some() {
  // A check that is requested during a walk follows it, because the walk has already passed some partitions.
  if (rest_.pending()) return check_after(kMinCheckIntervalNs);
  if (walk_.finished()) {
    walk_.start(here_);
    isolated_in_walk_ = 0;
  }
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  walk_.step(here_, step, kIsrCheckCost, [this](Partition& partition) { check(partition); });
  if (!walk_.finished()) return budget.defer(rest_);
  counters_.isolated_partitions = isolated_in_walk_;
  if (!timer_.active()) check_after(std::max(isr_context(here_).max_lag_ns / 2, kMinCheckIntervalNs));
}

void IsrShard::check(Partition& partition) {
  // Followers cannot catch up with an offline log. They must stay in the ISR, so that one of them can be elected.
  if (!partition.is_leader() || partition.log().failed()) return;
  IsrState& state = *partition.replica()->isr_state();
  const IsrContext context = isr_context(here_);
  if (laggards_.limit_ns() == 0) state.forget_probations();
  if (state.propose_recovery(context) || (!check_isolation(partition) && state.propose_shrink(context)))
    submit(partition);
  partition.replica()->update();
  laggards_.watch(partition);
}

bool IsrShard::check_isolation(Partition& partition) {
  IsrState& state = *partition.replica()->isr_state();
  const Isolation isolation = judge_isolation(state, partition.high_watermark().offset, contacts_, isr_context(here_),
                                              ns_of_ms(here_.config.cluster.session_timeout_ms));
  if (isolation == Isolation::kNone) return false;
  if (isolation == Isolation::kSuspected) return true;
  ++isolated_in_walk_;
  const bool hands_over = isolation == Isolation::kHandOver;
  if (state.handover() == IsrState::Handover::kWithdraw) return hands_over;
  isolated_.tell(
      "No follower of {} fetches from this broker, although the controller lists them as running. {}. Check the "
      "network between the brokers and this broker's inter-broker listener",
      partition.id().directory_name(),
      hands_over ? "An in-sync follower takes over" : "This broker keeps leading without them");
  if (!hands_over) return false;
  ++counters_.handovers;
  partition.replica()->hand_over(IsrState::Handover::kWithdraw);
  return true;
}

void IsrShard::submit(const Partition& partition) {
  if (stopped_) return;
  if (!sender_) sender_ = std::make_unique<IsrSender>(here_, peers_, counters_);
  sender_->submit(partition);
}

}  // namespace pelton::broker
