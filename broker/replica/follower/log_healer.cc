#include "broker/replica/follower/log_healer.h"

#include <algorithm>
#include <optional>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/lacking_replicas.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/rules/healing_rules.h"
#include "reactor/base/backoff.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

// Each round has one connection, and needs disk space for one segment.
constexpr ptrdiff_t kMaxRepairRounds = 4;
constexpr uint64_t kHealerCheckNs = 250'000'000;
constexpr uint64_t kMaxRepairBackoffNs = 60'000'000'000;
constexpr uint64_t kFirstHandoverBackoffNs = 5'000'000'000;
constexpr uint64_t kMaxHandoverBackoffNs = 240'000'000'000;

bool can_rejoin(Partition& partition) {
  const storage::Log& log = partition.log();
  return !log.refusal() && !log.home()->short_of_space() && !partition.replica()->condition().impairment();
}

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
  if (stopped_ || partition.retired() || partition.log().failed() || !partition.log().findings().needs_repair()) return;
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
    if (usable && partition->log().findings().needs_repair()) {
      if (has_open_repair(*partition)) {
        log_slow_attempt(entry, *partition);
        consider_handover(entry, *partition);
      }
      if (entry.round || running >= kMaxRepairRounds || !is_due(entry, *partition, *topic->partition(key.index)))
        continue;
      GapSearch& search = partition->replica()->condition().gaps();
      const std::optional<storage::OffsetRange> accepted = search.accepted();
      search.on_attempt_began();
      entry.accepts_loss = accepted.has_value();
      entry.round = std::make_unique<RepairRound>(context_, *partition, accepted.value_or(storage::OffsetRange()));
      ++running;
    } else if (!usable || (!entry.round && here_.shard.loop().now_ns() >= entry.ended_ns + kHealerCheckNs)) {
      entries_.erase(current);
      // Retention or a truncation may have removed the last range.
      if (usable) GapSearch::on_ranges_changed(*partition->replica());
    }
  }
  if (!entries_.empty()) here_.start_timer(timer_, kHealerCheckNs);
}

bool LogHealer::is_due(Entry& entry, Partition& partition, const PartitionInfo& info) const {
  const GapSearch& search = partition.replica()->condition().gaps();
  const auto is_active = [&](int32_t id) { return is_active_broker(here_, id); };
  const std::pair sources(info.partition_epoch, std::ranges::count_if(info.replicas, is_active));
  if (search.findings() != entry.findings || sources != entry.sources || search.accepted())
    entry.backoff_ns = std::min(entry.backoff_ns, kHealerCheckNs);
  entry.findings = search.findings();
  entry.sources = sources;
  return here_.shard.loop().now_ns() >= entry.ended_ns + entry.backoff_ns;
}

void LogHealer::end_round(Entry& entry, Partition& partition) {
  using enum AttemptResult::Action;
  RepairRound::Outcome outcome = std::exchange(entry.round, nullptr)->outcome();
  entry.ended_ns = here_.shard.loop().now_ns();
  entry.backoff_ns = next_backoff(entry.backoff_ns, kHealerCheckNs, kMaxRepairBackoffNs);
  if (entry.accepts_loss && partition.config().remote_storage) partition.request_retention();
  ReplicaCondition& condition = partition.replica()->condition();
  const GapSearch::State before = condition.gaps().state();
  const AttemptResult result = judge_attempt({.before = before,
                                              .outcome = outcome.state,
                                              .has_gap = partition.log().findings().gap_from(0).has_value(),
                                              .new_findings = entry.findings != condition.gaps().findings(),
                                              .leader_differs = outcome.refill_epoch == partition.leader_epoch()});
  if (result.action == kRepaired) condition.refill().on_repaired();
  if (result.action == kRecordAndRefill) condition.refill().on_copies_differ();
  if (result.action != kRecord && result.action != kRecordAndRefill) {
    return GapSearch::on_ranges_changed(*partition.replica());
  }
  condition.gaps().on_attempt_failed(result.state, std::move(outcome.holders), *partition.replica());
  if (result.state != before) unrepaired_.tell("{}", describe_lack(partition));
}

void LogHealer::log_slow_attempt(Entry& entry, Partition& partition) {
  if (!is_slow_attempt(partition.replica()->condition().gaps(), here_.shard.loop().now_ns())) return;
  if (!std::exchange(entry.slow_logged, true)) slow_.tell("{}", describe_lack(partition));
}

void LogHealer::consider_handover(Entry& entry, Partition& partition) {
  IsrState* isr = partition.replica()->isr_state();
  if (isr == nullptr) return;
  const GapSearch& search = partition.replica()->condition().gaps();
  const uint64_t now_ns = here_.shard.loop().now_ns();
  // An intact successor does not hand the leadership back, so a preferred election has undone that handover.
  if (entry.freed_reader_epoch >= 0 && entry.freed_reader_epoch != partition.leader_epoch()) {
    entry.freed_reader_epoch = -1;
    entry.handover_backoff_ns = 0;
  }
  const Handover kind = handover_for_repair({.search = search.state(),
                                             .reader_waits = search.reader_waits(),
                                             .uncommitted_damage = partition.replica()->has_uncommitted_damage(),
                                             .can_rejoin = can_rejoin(partition),
                                             .isr_size = isr->isr().size(),
                                             .min_isr = isr->min_isr(),
                                             .handover = isr->handover(),
                                             .found_ns = search.found_ns(),
                                             .last_handover_ns = entry.handover_ns,
                                             .backoff_ns = entry.handover_backoff_ns,
                                             .now_ns = now_ns});
  if (kind == Handover::kNone) return;
  entry.handover_ns = now_ns;
  entry.handover_backoff_ns = next_backoff(entry.handover_backoff_ns, kFirstHandoverBackoffNs, kMaxHandoverBackoffNs);
  entry.freed_reader_epoch = kind == Handover::kToIntactCopy ? partition.leader_epoch() : -1;
  handovers_.tell("{} hands its leadership over{}, because it cannot serve all of its records",
                  partition.id().directory_name(),
                  kind == Handover::kToIntactCopy ? " if the next leader reports an intact copy" : "");
  partition.replica()->hand_over(kind);
}

}  // namespace pelton::broker
