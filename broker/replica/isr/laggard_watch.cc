#include "broker/replica/isr/laggard_watch.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

// From this age of a wait on, each check needs a sign of life from all shards.
constexpr uint32_t kSuspiciousAge = 2;

bool needs_laggard_checks(Partition& partition) {
  if (!partition.is_leader() || partition.retired() || partition.log().failed()) return false;
  const IsrState& state = *partition.replica()->isr_state();
  if (state.followers().size() < 2 || state.under_min_isr()) return false;
  const int64_t high_watermark = partition.high_watermark().offset;
  return high_watermark < partition.log().written_end().offset || state.has_probation_to_check(high_watermark);
}

RemainingCopies remaining_copies(const LaggardEntry& entry) {
  using enum RemainingCopies;
  // Waiting for the queries of an earlier stall bounds their number.
  if (entry.survey && entry.survey->pending > 0) return kQueried;
  if (!entry.surveyed) return kUnknown;
  return entry.survey->intact ? kIntact : kInDoubt;
}

}  // namespace

LaggardWatch::LaggardWatch(BrokerShard& here, IntactQuery query, std::function<void(const Partition&)> submit)
    : here_(here), query_(std::move(query)), submit_(std::move(submit)) {}

uint64_t LaggardWatch::limit_ns() const { return ns_of_ms(here_.config.cluster.follower_stall_ms); }

void LaggardWatch::watch(Partition& partition) {
  if (limit_ns() == 0 || !query_ || !needs_laggard_checks(partition)) return;
  LaggardEntry& entry = partition.replica()->isr_state()->laggard_entry();
  if (entry.is_linked()) return;
  entry.partition = &partition;
  entry.stall = {};
  entries_.push_back(entry);
  if (timer_.active() || rest_.pending() || awaits_shards_) return;
  plan_next_check();
  schedule();
}

void LaggardWatch::on_limit_changed() {
  plan_next_check();
  if (timer_.active()) schedule();
}

void LaggardWatch::stop() {
  query_ = nullptr;
  entries_.clear();
  unchecked_.clear();
  here_.shard.loop().timers().cancel(timer_);
  rest_.cancel();
}

void LaggardWatch::plan_next_check() { next_check_ns_ = here_.shard.loop().now_ns() + (limit_ns() / kChecksPerStall); }

void LaggardWatch::schedule() {
  if (!entries_.empty()) here_.shard.loop().timers().start(timer_, next_check_ns_);
}

void LaggardWatch::begin_check() {
  plan_next_check();
  late_before_.swap(late_);
  late_.clear();
  suspects_ = false;
  unchecked_.splice(unchecked_.end(), entries_);
  continue_check();
}

void LaggardWatch::continue_check() {
  WorkBudget& budget = here_.shard.loop().budget();
  for (WorkStep step(budget); !unchecked_.empty();) {
    if (step.must_yield()) return budget.defer(rest_);
    LaggardEntry& entry = unchecked_.front();
    unchecked_.pop_front();
    if (limit_ns() == 0 || !needs_laggard_checks(*entry.partition)) continue;
    entries_.push_back(entry);
    check(entry);
  }
  if (suspects_ && here_.shard.count() > 1) return await_other_shards();
  schedule();
}

// A follower's connection may belong to another shard, whose pause must not count against the follower.
void LaggardWatch::await_other_shards() {
  awaits_shards_ = true;
  here_.calls.call_all<int>([](BrokerShard& /*there*/, CallReply<int> reply) { reply(0); },
                            [this](const std::vector<int>& /*replies*/) {
                              awaits_shards_ = false;
                              schedule();
                            });
}

void LaggardWatch::check(LaggardEntry& entry) {
  IsrState& state = *entry.partition->replica()->isr_state();
  state.check_probations(entry.partition->high_watermark().offset);
  const int32_t epoch = state.version().partition_epoch;
  if (std::exchange(entry.partition_epoch, epoch) != epoch) entry.stall = {};
  entry.stall = advance_stall(entry.stall, facts_of(entry, state));
  if (entry.stall.age == 0) entry.since_ns = here_.shard.loop().now_ns();
  if (entry.stall.counted == 0) entry.surveyed = false;
  suspects_ = suspects_ || entry.stall.age >= kSuspiciousAge;
  if (entry.stall.is_late() && std::ranges::count(late_, entry.stall.follower) == 0) {
    late_.push_back(entry.stall.follower);
  }
  const StallAction action = judge_stall(entry.stall, remaining_copies(entry));
  if (action == StallAction::kQueryCopies) query_copies(entry, state);
  if (action == StallAction::kRemove) remove(entry, state);
}

StallFacts LaggardWatch::facts_of(const LaggardEntry& entry, const IsrState& state) const {
  Partition& partition = *entry.partition;
  const storage::Log& log = partition.log();
  const int64_t own_end = (partition.config().synced() ? log.durable_end() : log.written_end()).offset;
  StallFacts facts = state.stall_facts(own_end, partition.high_watermark().offset, isr_context(here_));
  facts.remaining_work = facts.remaining_work && !log.findings().needs_repair();
  facts.others_late =
      std::ranges::any_of(late_before_, [&](int32_t id) { return id != facts.follower && state.in_isr(id); });
  facts.copies = remaining_copies(entry);
  return facts;
}

void LaggardWatch::query_copies(LaggardEntry& entry, const IsrState& state) {
  entry.surveyed = true;
  entry.survey = std::make_shared<LaggardEntry::Survey>();
  for (const FollowerState& follower : state.followers()) {
    if (follower.id == entry.stall.follower || !state.in_isr(follower.id)) continue;
    ++entry.survey->pending;
    query_(follower.id, *entry.partition, [survey = entry.survey](bool intact) {
      --survey->pending;
      survey->intact = survey->intact && intact;
    });
  }
}

void LaggardWatch::remove(LaggardEntry& entry, IsrState& state) {
  const IsrContext context = isr_context(here_);
  const StallRemoval removal{
      .follower = entry.stall.follower, .delay_ns = context.now_ns - entry.since_ns, .limit_ns = limit_ns()};
  if (state.propose_removal(removal, context)) return submit_(*entry.partition);
  entry.partition->replica()->update();
}

}  // namespace pelton::broker
