#include "broker/replica/follower/log_healer.h"

#include <algorithm>
#include <optional>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/backoff.h"

namespace pelton::broker {
namespace {

// Each round has one connection, and needs disk space for one segment.
constexpr ptrdiff_t kMaxRepairRounds = 4;
constexpr uint64_t kHealerCheckNs = 250'000'000;
constexpr uint64_t kMaxRepairBackoffNs = 60'000'000'000;
// Most repairs take less time than this, and then cost no change of leader.
constexpr uint64_t kRepairGraceNs = 2'000'000'000;
constexpr uint64_t kFirstHandoverBackoffNs = 5'000'000'000;
constexpr uint64_t kMaxHandoverBackoffNs = 240'000'000'000;

}  // namespace

LogHealer::LogHealer(BrokerShard& here, PeerShard& peers, FollowerCounters& counters)
    : here_(here),
      context_{here,
               peers,
               counters,
               RepeatedNotice(here.shard.loop(), LogLevel::kInfo, "segments were repaired on this shard"),
               RepeatedNotice(here.shard.loop(), LogLevel::kWarn, "repairs have failed on this shard"),
               [this] { check_soon(); }},
      slow_(here.shard.loop(), LogLevel::kWarn, "repairs keep readers waiting on this shard"),
      unrepaired_(here.shard.loop(), LogLevel::kError, "replicas cannot restore their records on this shard"),
      handovers_(here.shard.loop(), LogLevel::kWarn, "leaders with damaged logs hand over on this shard") {}

void LogHealer::watch(Partition& partition) {
  if (stopped_ || partition.retired() || partition.log().failed() || !partition.log().needs_repair()) return;
  if (entries_.try_emplace({partition.topic_id(), partition.id().partition}).second) check_soon();
}

void LogHealer::on_log_opened(Partition& partition) {
  forget(partition);
  watch(partition);
}

void LogHealer::forget(const Partition& partition) { entries_.erase({partition.topic_id(), partition.id().partition}); }

void LogHealer::stop() {
  stopped_ = true;
  entries_.clear();
}

void LogHealer::check_soon() { here_.start_timer(timer_, 0); }

void LogHealer::check() {
  const auto is_running = [](const auto& each) { return each.second.round && !each.second.round->ended(); };
  ptrdiff_t running = std::ranges::count_if(entries_, is_running);
  for (auto next = entries_.begin(); next != entries_.end();) {
    const auto current = next++;
    auto& [key, entry] = *current;
    Partition* partition = here_.partitions->find(key.topic_id, key.index);
    const TopicInfo* topic = here_.catalog->find(key.topic_id);
    const bool usable = topic != nullptr && partition != nullptr && !partition->retired() && !partition->log().failed();
    if (usable && entry.round && entry.round->ended()) end_round(entry, *partition);
    if (usable && partition->log().needs_repair()) {
      if (has_open_repair(*partition)) {
        log_slow_attempt(entry, *partition);
        consider_handover(entry, *partition);
      }
      if (entry.round || running >= kMaxRepairRounds || !is_due(entry, *partition, *topic->partition(key.index)))
        continue;
      const auto accepted = std::exchange(partition->replica()->condition().gaps.accepted, std::nullopt);
      entry.accepts_loss = accepted.has_value();
      entry.round = std::make_unique<RepairRound>(context_, *partition, accepted.value_or(storage::OffsetRange()));
      ++running;
    } else if (!usable || (!entry.round && here_.shard.loop().now_ns() >= entry.ended_ns + kHealerCheckNs)) {
      entries_.erase(current);
      // Retention or a truncation may have removed the last range.
      if (usable) here_.partitions->announce_condition(*partition);
    }
  }
  if (!entries_.empty()) here_.start_timer(timer_, kHealerCheckNs);
}

bool LogHealer::is_due(Entry& entry, Partition& partition, const PartitionInfo& info) const {
  const GapSearch& search = partition.replica()->condition().gaps;
  const auto is_active = [&](int32_t id) { return is_active_broker(here_, id); };
  const std::pair sources(info.partition_epoch, std::ranges::count_if(info.replicas, is_active));
  if (search.reports != entry.reports || sources != entry.sources || search.accepted)
    entry.backoff_ns = std::min(entry.backoff_ns, kHealerCheckNs);
  entry.reports = search.reports;
  entry.sources = sources;
  return here_.shard.loop().now_ns() >= entry.ended_ns + entry.backoff_ns;
}

void LogHealer::end_round(Entry& entry, Partition& partition) {
  using enum GapSearch::State;
  RepairRound::Outcome outcome = std::exchange(entry.round, nullptr)->outcome();
  entry.ended_ns = here_.shard.loop().now_ns();
  entry.backoff_ns = next_backoff(entry.backoff_ns, kHealerCheckNs, kMaxRepairBackoffNs);
  ReplicaCondition& condition = partition.replica()->condition();
  // Once every replica has lacked the records, none can get them from another, so a later silence is no reason to wait.
  if (outcome.state == kUnanswered && condition.gaps.state == kNoCopy) outcome.state = kNoCopy;
  if (entry.accepts_loss && partition.config().remote_storage) partition.request_retention();
  if (!partition.log().gap_from(0)) {
    if (condition.refill == Refill::kMissingSegments) condition.refill = Refill::kNone;
  } else if (outcome.state != kSearching && entry.reports == condition.gaps.reports) {
    if (outcome.refill_epoch == partition.leader_epoch() && condition.refill == Refill::kNone) {
      condition.refill = Refill::kMissingSegments;
    }
    std::ranges::sort(outcome.holders);
    condition.gaps.holders = std::move(outcome.holders);
    if (std::exchange(condition.gaps.state, outcome.state) != outcome.state) {
      unrepaired_.tell("{}", describe_lack(partition));
    }
  }
  here_.partitions->announce_condition(partition);
}

void LogHealer::log_slow_attempt(Entry& entry, Partition& partition) {
  const GapSearch& search = partition.replica()->condition().gaps;
  if (search.state != GapSearch::State::kSearching || !search.reader_waits) return;
  if (here_.shard.loop().now_ns() < search.found_ns + kRepairGraceNs || std::exchange(entry.slow_logged, true)) return;
  slow_.tell("{}", describe_lack(partition));
}

// At the minimum ISR the leader stays, because the partition would reject writes without it.
void LogHealer::consider_handover(Entry& entry, Partition& partition) {
  using enum GapSearch::State;
  IsrState* isr = partition.replica()->isr_state();
  const GapSearch& search = partition.replica()->condition().gaps;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (isr == nullptr || isr->isr().size() < 2 || now_ns < search.found_ns + kRepairGraceNs) return;
  if (now_ns < entry.handover_ns + entry.handover_backoff_ns) return;
  const bool has_spare = isr->isr().size() > isr->min_isr();
  const bool is_slow = search.state != kNoCopy && has_spare && entry.handover_ns < search.found_ns;
  const bool is_blocked = search.state == kBlocked && has_spare;
  // The followers cannot get past damage in uncommitted batches, and a new leader drops those.
  const bool stops_commits = search.state != kSearching && search.reader_waits && !isr->under_min_isr() &&
                             partition.replica()->has_uncommitted_damage();
  if (!is_slow && !is_blocked && !stops_commits) return;
  const auto kind = stops_commits ? IsrState::Handover::kWithdraw : IsrState::Handover::kKeepMinIsr;
  if (isr->handover() >= kind) return;
  entry.handover_ns = now_ns;
  entry.handover_backoff_ns = next_backoff(entry.handover_backoff_ns, kFirstHandoverBackoffNs, kMaxHandoverBackoffNs);
  handovers_.tell("{} hands its leadership over, because it cannot serve all of its records",
                  partition.id().directory_name());
  isr->set_handover(kind);
  here_.partitions->announce_condition(partition);
}

}  // namespace pelton::broker
