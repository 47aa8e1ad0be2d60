#include "broker/replica/follower/log_healer.h"

#include <algorithm>
#include <optional>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/backoff.h"

namespace pelton::broker {
namespace {

// Each round has one connection, and needs disk space for one segment.
constexpr ptrdiff_t kMaxRepairRounds = 4;
constexpr uint64_t kHealerCheckNs = 250'000'000;
constexpr uint64_t kMaxRepairBackoffNs = 60'000'000'000;
// A replica that stays silent for this long counts as lacking the range, so that a dead broker blocks no reader.
constexpr uint64_t kMaxSilenceNs = 120'000'000'000;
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
      unrepaired_(here.shard.loop(), LogLevel::kError, "replicas have found no copy of their records on this shard"),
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
      const storage::Log& log = partition->log();
      if (log.gap_from(0) || log.has_uncertain_transactions()) consider_handover(entry, *partition);
      if (entry.round || running >= kMaxRepairRounds || !is_due(entry, *partition, *topic->partition(key.index)))
        continue;
      entry.round = std::make_unique<RepairRound>(context_, *partition);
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
  const uint32_t reports = partition.replica()->condition().gaps.reports;
  const auto is_active = [&](int32_t id) { return is_active_broker(here_, id); };
  const std::pair sources(info.partition_epoch, std::ranges::count_if(info.replicas, is_active));
  if (reports != entry.reports || sources != entry.sources)
    entry.backoff_ns = std::min(entry.backoff_ns, kHealerCheckNs);
  entry.reports = reports;
  entry.sources = sources;
  return here_.shard.loop().now_ns() >= entry.ended_ns + entry.backoff_ns;
}

void LogHealer::end_round(Entry& entry, Partition& partition) {
  using enum GapSearch::State;
  RepairRound::Outcome outcome = std::exchange(entry.round, nullptr)->outcome();
  entry.ended_ns = here_.shard.loop().now_ns();
  entry.backoff_ns = next_backoff(entry.backoff_ns, kHealerCheckNs, kMaxRepairBackoffNs);
  ReplicaCondition& condition = partition.replica()->condition();
  if (outcome.state == kUnanswered && entry.ended_ns >= condition.gaps.found_ns + kMaxSilenceNs) {
    outcome.state = kNoCopy;
  }
  const std::optional<storage::OffsetRange> gap = partition.log().gap_from(0);
  if (!gap) {
    if (condition.refill == Refill::kMissingSegments) condition.refill = Refill::kNone;
  } else if (outcome.state != kSearching && entry.reports == condition.gaps.reports) {
    if (outcome.refill_epoch == partition.leader_epoch() && condition.refill == Refill::kNone) {
      condition.refill = Refill::kMissingSegments;
    }
    if (std::exchange(condition.gaps.state, outcome.state) != outcome.state && outcome.state != kBlocked) {
      unrepaired_.tell(
          "No replica has supplied the offsets {} to {} of {}. {}", gap->begin, gap->end - 1,
          partition.log().directory(),
          outcome.state == kNoCopy
              ? "This replica serves what it has. Restore the files from a backup, or stop the broker and "
                "run 'pelton-cli log repair' on that directory"
              : "Its readers wait for up to 3 minutes. If the broker of another replica is down, start it");
    }
  }
  here_.partitions->announce_condition(partition);
}

// At the minimum ISR, a handover changes the order of the replicas, so it only replaces a wait that would not end.
void LogHealer::consider_handover(Entry& entry, Partition& partition) {
  using enum GapSearch::State;
  IsrState* isr = partition.replica()->isr_state();
  GapSearch& search = partition.replica()->condition().gaps;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (search.state == kBlocked && search.reader_waits && search.blocked_ns == 0) search.blocked_ns = now_ns;
  if (isr == nullptr || isr->isr().size() < 2 || now_ns < search.found_ns + kRepairGraceNs) return;
  if (now_ns < entry.handover_ns + entry.handover_backoff_ns) return;
  const bool has_spare = isr->isr().size() > isr->min_isr();
  const bool is_slow = search.state != kNoCopy && has_spare && entry.handover_ns < search.found_ns;
  const bool is_blocked = search.state == kBlocked && (has_spare || search.reader_waits);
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
