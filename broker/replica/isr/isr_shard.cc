#include "broker/replica/isr/isr_shard.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "broker/network/peer/peer_shard.h"
#include "broker/replica/isr/isr_sender.h"
#include "broker/replica/isr/leader_isolation.h"
#include "broker/replica/partition/false_eligibility.h"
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

IsrShard::IsrShard(BrokerShard& here, PeerShard& peers, ReplicationThrottle throttle, IntactQuery query)
    : here_(here),
      peers_(peers),
      throttle_(throttle),
      isolated_(here.shard.loop(), LogLevel::kWarn, "partitions get no fetches from their followers on this shard"),
      changes_(here.shard.loop().budget(), ChangeWalk::Scope::kTopics,
               std::bind_front(&IsrShard::on_topic_changed, this)),
      laggards_(here, std::move(query), std::bind_front(&IsrShard::submit, this)),
      stall_limit_ns_(laggards_.limit_ns()) {}

IsrShard::~IsrShard() = default;

void IsrShard::on_contact(int32_t broker) { peers_.follower_contacts().record(broker, here_.shard.loop().now_ns()); }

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
  if (const auto before = std::exchange(brokers_, here.catalog->brokers()); before != brokers_) {
    if (before) note_unfenced(*before, *brokers_);
    // A follower outside the ISR stops holding back the high watermark when it is fenced.
    check_after(0);
  }
  changes_.follow(here.catalog);
}

// A broker that returns may reach the controller well before it reaches its leaders.
void IsrShard::note_unfenced(const BrokersById& before, const BrokersById& after) {
  for (const auto& [id, broker] : after) {
    const auto known = before.find(id);
    const bool was_running = known != before.end() && !known->second.fenced && known->second.epoch == broker.epoch;
    if (!broker.fenced && !was_running) on_contact(id);
  }
}

// These states need a step of the leader that no fetch would cause.
void IsrShard::on_topic_changed(const TopicInfo& topic, const PartitionInfo& info) {
  if (stopped_ || !info.extra || info.leader != here_.config.node_id) return;
  if (info.extra->leader_recovery_state == 0 && info.extra->eligible_leader_replicas.empty()) return;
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
  walk_.step(here_, step, kIsrCheckCost,
             [this](Partition& partition) { isolated_in_walk_ += check(partition) ? 1 : 0; });
  if (!walk_.finished()) return budget.defer(rest_);
  counters_.isolated_partitions = isolated_in_walk_;
  if (!timer_.active()) check_after(std::max(isr_context(here_).max_lag_ns / 2, kMinCheckIntervalNs));
}

bool IsrShard::check(Partition& partition) {
  // Followers cannot catch up with an offline log. They must stay in the ISR, so that one of them can be elected.
  if (!partition.is_leader() || partition.log().failed()) return false;
  IsrState& state = *partition.replica()->isr_state();
  const IsrContext context = isr_context(here_);
  if (laggards_.limit_ns() == 0) state.forget_probations();
  const bool has_false_eligibility =
      find_false_eligibility(here_, partition).kind == FalseEligibility::Kind::kRemovable;
  if (state.propose_recovery(context) || state.propose_shrink(context) ||
      (has_false_eligibility && state.propose_repetition(context))) {
    submit(partition);
  }
  partition.replica()->update();
  laggards_.watch(partition);
  return check_isolation(partition);
}

bool IsrShard::check_isolation(Partition& partition) {
  IsrState& state = *partition.replica()->isr_state();
  // The period is read first, so that a horizon never passes for that of a later period.
  const uint32_t period = peers_.controller_contact().period();
  const Isolation isolation =
      judge_isolation(state, peers_.follower_contacts(), isr_context(here_),
                      {.high_watermark = partition.high_watermark().offset,
                       .horizon = peers_.controller_contact().horizon(),
                       .fetch_wait_ns = ns_of_ms(here_.config.cluster.replica_fetch_wait_max_ms)});
  if (isolation == Isolation::kNone || state.handing_over()) return isolation != Isolation::kNone;
  const bool hands_over = isolation == Isolation::kHandOver;
  isolated_.tell(
      "No follower of {} fetches from this broker, although the controller lists them as running. {}. Check the "
      "network between the brokers and this broker's inter-broker listener",
      partition.id().directory_name(),
      hands_over ? "A follower with every committed record takes over" : "This broker keeps leading without them");
  if (!hands_over) return true;
  ++counters_.handovers;
  state.set_handover_period(period);
  partition.replica()->hand_over(Handover::kToEligibleReplica);
  return true;
}

void IsrShard::submit(const Partition& partition) {
  if (stopped_) return;
  if (!sender_) sender_ = std::make_unique<IsrSender>(here_, peers_, counters_);
  sender_->submit(partition);
}

}  // namespace pelton::broker
