#include "broker/replica/recovery/leader_recovery.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/recovery/copy_acceptor.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kRecoveryCheckNs = 25'000'000;
constexpr size_t kAttemptCost = 4;
constexpr uint64_t kAwaitReportsNs = 5'000'000'000;
// For this time after its startup, a broker assumes that fenced brokers are starting too.
constexpr uint64_t kAwaitStartingBrokersNs = 10'000'000'000;
// The registration of a broker can itself cause the election, and that broker then still has to recover its logs.
constexpr uint64_t kAwaitRestartedBrokersNs = 120'000'000'000;
constexpr uint64_t kStalledCopyNs = 5'000'000'000;
constexpr int kMaxStalledCopies = 3;
constexpr uint64_t kReportRemoteWaitNs = 5'000'000'000;
constexpr uint64_t kRetryRemoteNs = 500'000'000;

enum class CopyRelation : uint8_t { kNotAhead, kContinues, kDiverges };

// Returns an offset from which on the two logs have no batch in common.
int64_t fork_of(Partition& leader, const CopyReport& other) {
  int64_t fork = leader.log().next_offset();
  for (const int64_t end : {other.common.end_offset, leader.log().end_of_epoch(other.common.leader_epoch).end_offset}) {
    if (end >= 0) fork = std::min(fork, end);
  }
  return fork;
}

// Moves the records from `fork` on to a file, and returns whether that has begun.
bool set_tail_aside(Partition& leader, int64_t fork) {
  storage::Log& log = leader.log();
  if (fork < 0 || fork >= log.next_offset()) return false;
  log.truncate(fork, storage::KeepCut::kUnconfirmed);
  if (!log.truncating()) return false;
  leader.replica()->begin_truncation(fork);
  return true;
}

// A power loss just after a change of leader leaves a tail that this replica was about to truncate as a follower. It is
// removed only if neither log is known to have committed records after the fork.
bool truncate_superseded_tail(Partition& leader, const CopyReport& other) {
  const int64_t fork = fork_of(leader, other);
  return fork >= std::max(leader.high_watermark().offset, other.high_watermark) && set_tail_aside(leader, fork);
}

// With `outvoted`, every later epoch counts as ahead.
CopyRelation relate_copy(Partition& leader, const CopyReport& other, bool outvoted) {
  using enum CopyRelation;
  const LogEnd own = log_end_of(leader.log());
  if (other.end.epoch < 0 || !other.end.is_ahead_of(own)) return kNotAhead;
  if (own.offset == 0 || (other.common.leader_epoch == own.epoch && other.common.end_offset >= own.offset)) {
    return kContinues;
  }
  const int64_t fork = fork_of(leader, other);
  // A later epoch alone proves nothing. Its leader may have committed none of its records, and may have been replaced
  // by a leader that wrote nothing. That replacement and its loss take two more epochs.
  if (!outvoted && other.high_watermark <= fork && other.end.epoch < leader.leader_epoch() - 2) return kNotAhead;
  return own.epoch < 0 ? kContinues : kDiverges;
}

// Returns whether so many replicas have diverged in later epochs that the rest cannot have formed a minimum ISR since.
bool is_outvoted(const BrokerShard& here, Partition& leader, const CopySurvey& survey) {
  const auto diverged = std::ranges::count_if(survey.reports(), [&](const auto& entry) {
    return relate_copy(leader, entry.second, /*outvoted=*/true) == CopyRelation::kDiverges;
  });
  const int32_t minimum = here.catalog->find(leader.topic_id())->replication.min_insync_replicas;
  return diverged >= 2 && std::ssize(metadata_of(here, leader)->replicas) - diverged < minimum;
}

}  // namespace

LeaderRecovery::LeaderRecovery(BrokerShard& here, CopyQueries& queries, CopyAcceptor& acceptor,
                               FollowerShard& followers, IsrShard& isr)
    : here_(here),
      queries_(queries),
      acceptor_(acceptor),
      followers_(followers),
      isr_(isr),
      waiting_(here.shard.loop(), LogLevel::kInfo, "leaders on this shard wait for a broker that is starting"),
      copying_(here.shard.loop(), LogLevel::kInfo, "leaders on this shard first copy records from another replica"),
      withdrawn_(here.shard.loop(), LogLevel::kError,
                 "leaders on this shard have withdrawn; run 'pelton-cli partition elect --unclean'") {}

void LeaderRecovery::on_unfenced() {
  if (!first_unfenced_ns_) first_unfenced_ns_ = here_.shard.loop().now_ns();
}

void LeaderRecovery::watch(Partition& partition) {
  if (!partition.replica()->recovering()) return;
  attempts_.try_emplace({partition.topic_id(), partition.id().partition});
  if (!timer_.active() && !sweep_.in_progress()) here_.start_timer(timer_, 0);
}

void LeaderRecovery::check() {
  if (here_.stopping) return;
  rest_.cancel();
  WorkBudget& budget = here_.shard.loop().budget();
  WorkStep step(budget);
  const bool finished = sweep_.step(attempts_, step, kAttemptCost, [this](auto& entry) {
    Partition* partition = here_.partitions->find_current(entry.first.topic_id, entry.first.index);
    return partition == nullptr || partition->retired() || advance(*partition, entry.second);
  });
  // The coordinators have not seen these elections yet.
  if (std::exchange(has_new_leaders_, false)) here_.notify_catalog_applied();
  if (!finished) return budget.defer(rest_);
  if (!attempts_.empty()) here_.start_timer(timer_, kRecoveryCheckNs);
}

bool LeaderRecovery::advance(Partition& partition, Attempt& attempt) {
  Replica& replica = *partition.replica();
  if (!replica.recovering()) return true;
  // ElectionGuard takes the leadership from such a replica.
  if (!replica.condition().verified || partition.log().failed()) {
    copy_from(partition, -1);
    return true;
  }
  const PartitionInfo* info = metadata_of(here_, partition);
  if (info == nullptr || info->leader_epoch != partition.leader_epoch() || replica.truncating()) return false;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (attempt.leader_epoch != info->leader_epoch) attempt = {.leader_epoch = info->leader_epoch, .began_ns = now_ns};
  if (replica.recovery_source() >= 0) return check_copy(partition, attempt);
  if (now_ns < attempt.next_survey_ns) return false;
  if (!attempt.survey) {
    attempt.survey = std::make_unique<CopySurvey>();
    attempt.deadline_ns = now_ns + kAwaitReportsNs;
  }
  attempt.survey->advance(here_, queries_, partition, *info);
  if (waits_for_restart(partition, *info, attempt)) {
    attempt.deadline_ns = now_ns + kAwaitReportsNs;
    return false;
  }
  if (std::ranges::any_of(info->replicas, [&](int32_t id) { return waits_for(attempt, id); })) return false;
  return compare(partition, attempt);
}

bool LeaderRecovery::waits_for(const Attempt& attempt, int32_t broker) const {
  if (broker == here_.config.node_id || attempt.survey->reports().contains(broker)) return false;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (first_unfenced_ns_ && now_ns < *first_unfenced_ns_ + kAwaitStartingBrokersNs) return true;
  return now_ns < attempt.deadline_ns && is_active_broker(here_, broker);
}

bool LeaderRecovery::waits_for_restart(const Partition& partition, const PartitionInfo& info, Attempt& attempt) {
  const auto restarting = std::ranges::find_if(info.replicas, [&](int32_t id) {
    const BrokerInfo* broker = here_.catalog->find_broker(id);
    return broker != nullptr && broker->restarting && !attempt.survey->reports().contains(id);
  });
  const uint64_t waited_ns = here_.shard.loop().now_ns() - attempt.began_ns;
  if (restarting == info.replicas.end() || waited_ns >= kAwaitRestartedBrokersNs) return false;
  if (waited_ns >= kAwaitReportsNs && !std::exchange(attempt.wait_logged, true)) {
    waiting_.tell("{} waits up to 2 minutes before it leads, because broker {} is starting and may have more records",
                  partition.id().directory_name(), *restarting);
  }
  return true;
}

// Returns whether a truncation has begun. A last epoch that no other replica has may hide committed records in two
// ways. A leader that wrote nothing may have committed them later, and its election and loss take two more epochs. Or
// the epoch is damaged, and the batch is one of those records.
bool LeaderRecovery::yields_to_committed(Partition& partition, const CopySurvey& survey, Attempt& attempt) {
  const storage::Log& log = partition.log();
  const int32_t own_epoch = log_end_of(log).epoch;
  const auto shares_epoch = [&](const auto& entry) { return entry.second.end.epoch >= own_epoch; };
  if (std::ranges::any_of(survey.reports(), shares_epoch)) return false;
  const bool unconfirmed = log.findings().unconfirmed_epoch_end == log.next_offset();
  for (const auto& [id, report] : survey.reports()) {
    const int64_t fork = log.end_of_epoch(report.end.epoch).end_offset;
    const bool replaced = own_epoch < partition.leader_epoch() - 2 && fork >= partition.high_watermark().offset;
    const bool damaged = unconfirmed && log.epoch_of(fork) == own_epoch && report.end.offset >= log.next_offset();
    if (report.high_watermark <= fork || !(replaced || damaged) || !set_tail_aside(partition, fork)) continue;
    attempt.committed = std::max(attempt.committed, report.high_watermark);
    attempt.committed_on = id;
    copying_.tell("{} drops its last records before it leads, because broker {} has committed ones at their offsets",
                  partition.id().directory_name(), id);
    return true;
  }
  return false;
}

bool LeaderRecovery::compare(Partition& partition, Attempt& attempt) {
  const std::unique_ptr<CopySurvey> survey = std::move(attempt.survey);
  if (yields_to_committed(partition, *survey, attempt)) return false;
  // A power loss may have taken the records of a page-cache topic from the replica that had reported them.
  const auto renewed = survey->reports().find(attempt.committed_on);
  if (renewed != survey->reports().end() && renewed->second.end.offset >= 0 && !partition.config().synced()) {
    attempt.committed = std::min(attempt.committed, renewed->second.end.offset);
  }
  const bool outvoted = is_outvoted(here_, partition, *survey);
  int32_t source = -1;
  int32_t superseding = -1;
  attempt.target = attempt.reached = log_end_of(partition.log());
  for (const auto& [id, report] : survey->reports()) {
    const CopyRelation relation = relate_copy(partition, report, outvoted);
    if (report.supersedes) superseding = id;
    // On a page-cache topic, an ordinary power loss takes committed records too, and must not need an operator.
    const bool counts =
        relation == CopyRelation::kContinues || (report.state == CopyState::kUnknown && partition.config().synced());
    if (counts && report.high_watermark > attempt.committed) {
      attempt.committed = report.high_watermark;
      attempt.committed_on = id;
    }
    // After a stall, another replica with the same end gets its turn.
    const bool better =
        attempt.stalls % 2 == 0 ? report.end.is_ahead_of(attempt.target) : !attempt.target.is_ahead_of(report.end);
    if (relation == CopyRelation::kNotAhead || !better) continue;
    source = id;
    attempt.target = report.end;
  }
  if (source < 0 && superseding >= 0) return withdraw(partition, superseding, "they cannot be copied from there");
  if (source < 0) return conclude(partition, attempt);
  if (relate_copy(partition, survey->reports().at(source), outvoted) == CopyRelation::kDiverges) {
    if (!truncate_superseded_tail(partition, survey->reports().at(source))) {
      return withdraw(partition, source, "the two logs have diverged");
    }
    copying_.tell("{} drops uncommitted records before it leads, because broker {} has replaced them in a later epoch",
                  partition.id().directory_name(), source);
    return false;
  }
  if (attempt.stalls >= kMaxStalledCopies) return withdraw(partition, source, "copying them makes no progress");
  copying_.tell("{} copies offsets {} to {} from broker {} before it leads", partition.id().directory_name(),
                attempt.reached.offset, attempt.target.offset - 1, source);
  // The source does not know the epochs in which this log was empty.
  if (attempt.reached.offset == 0) partition.log().truncate(0);
  attempt.deadline_ns = here_.shard.loop().now_ns() + kStalledCopyNs;
  copy_from(partition, source);
  return false;
}

bool LeaderRecovery::check_copy(Partition& partition, Attempt& attempt) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const LogEnd own = log_end_of(partition.log());
  if (!attempt.target.is_ahead_of(own) && partition.log().written_end().offset == own.offset) {
    return conclude(partition, attempt);
  }
  if (own.offset > attempt.reached.offset) {
    attempt.reached = own;
    attempt.deadline_ns = now_ns + kStalledCopyNs;
  } else if (now_ns >= attempt.deadline_ns) {
    ++attempt.stalls;
    copy_from(partition, -1);
  }
  return false;
}

bool LeaderRecovery::waits_for_remote(Partition& partition, Attempt& attempt) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  if (attempt.remote_deadline_ns == 0) attempt.remote_deadline_ns = now_ns + kReportRemoteWaitNs;
  if (!acceptor_.awaits_remote_prefix(partition, now_ns >= attempt.remote_deadline_ns)) return false;
  attempt.next_survey_ns = now_ns + kRetryRemoteNs;
  return true;
}

bool LeaderRecovery::conclude(Partition& partition, Attempt& attempt) {
  if (attempt.committed > partition.log().next_offset()) {
    return withdraw(partition, attempt.committed_on, "they are committed and cannot be copied from there");
  }
  copy_from(partition, -1);
  if (waits_for_remote(partition, attempt)) return false;
  partition.replica()->end_recovery(*here_.catalog->find(partition.topic_id()), *metadata_of(here_, partition));
  isr_.check(partition);
  has_new_leaders_ = true;
  return true;
}

// The metadata records an unverified copy, so a restart does not let it lead either.
bool LeaderRecovery::withdraw(Partition& partition, int32_t ahead, std::string_view obstacle) {
  copy_from(partition, -1);
  ReplicaCondition& condition = partition.replica()->condition();
  condition.verified = condition.caught_up = false;
  condition.progress = {};
  withdrawn_.tell(
      "{} withdraws as leader: broker {} has records that it lacks, and {}. Run 'pelton-cli partition elect "
      "--unclean' to elect the most complete replica",
      partition.id().directory_name(), ahead, obstacle);
  here_.partitions->announce_condition(partition);
  return true;
}

void LeaderRecovery::copy_from(Partition& partition, int32_t source) {
  partition.replica()->set_recovery_source(source);
  followers_.assign(partition);
}

}  // namespace pelton::broker
