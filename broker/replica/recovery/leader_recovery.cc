#include "broker/replica/recovery/leader_recovery.h"

#include <algorithm>
#include <utility>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/follower/follower_shard.h"
#include "broker/replica/isr/isr_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "broker/replica/recovery/copy_acceptor.h"
#include "storage/log/core/log_findings.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kRecoveryCheckNs = 25'000'000;
constexpr size_t kAttemptCost = 4;
constexpr uint64_t kAwaitReportsNs = 5'000'000'000;
constexpr uint64_t kStalledCopyNs = 5'000'000'000;
constexpr uint64_t kReportRemoteWaitNs = 5'000'000'000;
constexpr uint64_t kRetryRemoteNs = 500'000'000;

RecoveringLeader describe_leader(const BrokerShard& here, Partition& partition) {
  const storage::Log& log = partition.log();
  RecoveringLeader leader{
      .leader_epoch = partition.leader_epoch(),
      .end = log_end_of(log),
      .high_watermark = partition.high_watermark().offset,
      .unconfirmed_epoch = log.findings().unconfirmed_epoch_end() == log.next_offset(),
      .synced_topic = partition.config().synced(),
      .replicas = static_cast<int32_t>(metadata_of(here, partition)->replicas.size()),
      .min_insync_replicas = here.catalog->find(partition.topic_id())->replication.min_insync_replicas};
  leader.epochs.load(log.leader_epochs());
  return leader;
}

// Moves the records from `fork` on to a file, and returns whether that has begun.
bool set_tail_aside(Partition& leader, int64_t fork) {
  storage::Log& log = leader.log();
  log.truncate(fork, storage::KeepCut::kUnconfirmed);
  if (!log.truncating()) return false;
  leader.replica()->begin_truncation(fork);
  return true;
}

const char* explain_obstacle(RecoveryStep::Obstacle obstacle) {
  using enum RecoveryStep::Obstacle;
  if (obstacle == kDiverged) return "the two logs have diverged";
  if (obstacle == kNoProgress) return "copying them makes no progress";
  return obstacle == kCommitted ? "they are committed and cannot be copied from there"
                                : "they cannot be copied from there";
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
  // ElectionGuard takes the leadership from such a replica, unless it is adopted first. A load starts a new attempt.
  if (!replica.condition().verified() || partition.log().failed()) {
    copy_from(partition, -1);
    return partition.log().failed();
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
  return awaits_report(
      {.active = is_active_broker(here_, broker),
       .survey_expired = now_ns >= attempt.deadline_ns,
       .unfenced_for_ns = first_unfenced_ns_ ? std::optional(now_ns - *first_unfenced_ns_) : std::nullopt});
}

bool LeaderRecovery::waits_for_restart(const Partition& partition, const PartitionInfo& info, Attempt& attempt) {
  const auto restarting = std::ranges::find_if(info.replicas, [&](int32_t id) {
    const BrokerInfo* broker = here_.catalog->find_broker(id);
    return broker != nullptr && broker->restarting && !attempt.survey->reports().contains(id);
  });
  const uint64_t waited_ns = here_.shard.loop().now_ns() - attempt.began_ns;
  if (restarting == info.replicas.end() || !awaits_restart(waited_ns)) return false;
  if (waited_ns >= kAwaitReportsNs && !std::exchange(attempt.wait_logged, true)) {
    waiting_.tell("{} waits up to 2 minutes before it leads, because broker {} is starting and may have more records",
                  partition.id().directory_name(), *restarting);
  }
  return true;
}

// Returns whether a truncation has begun.
bool LeaderRecovery::yields_to_committed(Partition& partition, const RecoveringLeader& leader,
                                         const ReportsByBroker& reports, Attempt& attempt) {
  for (const auto& [id, report] : reports) {
    const std::optional<int64_t> fork = yield_offset(leader, reports, report);
    if (!fork || !set_tail_aside(partition, *fork)) continue;
    attempt.committed = {std::max(attempt.committed.offset, report.high_watermark), id};
    copying_.tell("{} drops its last records before it leads, because broker {} has committed ones at their offsets",
                  partition.id().directory_name(), id);
    return true;
  }
  return false;
}

bool LeaderRecovery::compare(Partition& partition, Attempt& attempt) {
  const std::unique_ptr<CopySurvey> survey = std::move(attempt.survey);
  const ReportsByBroker& reports = survey->reports();
  const RecoveringLeader leader = describe_leader(here_, partition);
  if (yields_to_committed(partition, leader, reports, attempt)) return false;
  attempt.committed = update_known_commit(leader, reports, attempt.committed);
  const RecoveryStep step = compare_logs(leader, reports, attempt.committed, attempt.stalls);
  if (step.action == RecoveryStep::Action::kCopy) attempt.target = reports.at(step.broker).end;
  return take_step(partition, attempt, step);
}

bool LeaderRecovery::take_step(Partition& partition, Attempt& attempt, const RecoveryStep& step) {
  switch (step.action) {
    case RecoveryStep::Action::kLead:
      return lead(partition, attempt);
    case RecoveryStep::Action::kWithdraw:
      return withdraw(partition, step.broker, step.obstacle);
    case RecoveryStep::Action::kTruncate:
      if (!set_tail_aside(partition, step.fork))
        return withdraw(partition, step.broker, RecoveryStep::Obstacle::kDiverged);
      copying_.tell(
          "{} drops uncommitted records before it leads, because broker {} has replaced them in a later epoch",
          partition.id().directory_name(), step.broker);
      break;
    case RecoveryStep::Action::kCopy:
      attempt.reached = partition.log().next_offset();
      copying_.tell("{} copies offsets {} to {} from broker {} before it leads", partition.id().directory_name(),
                    attempt.reached, attempt.target.offset - 1, step.broker);
      // The source does not know the epochs in which this log was empty.
      if (attempt.reached == 0) partition.log().truncate(0);
      attempt.deadline_ns = here_.shard.loop().now_ns() + kStalledCopyNs;
      copy_from(partition, step.broker);
      break;
  }
  return false;
}

bool LeaderRecovery::check_copy(Partition& partition, Attempt& attempt) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const LogEnd own = log_end_of(partition.log());
  switch (judge_recovery_copy({.end = own,
                               .target = attempt.target,
                               .written_end = partition.log().written_end().offset,
                               .reached = attempt.reached,
                               .expired = now_ns >= attempt.deadline_ns})) {
    case RecoveryCopyState::kComplete:
      return take_step(partition, attempt, conclude_recovery(own.offset, attempt.committed));
    case RecoveryCopyState::kAdvanced:
      attempt.reached = own.offset;
      attempt.deadline_ns = now_ns + kStalledCopyNs;
      break;
    case RecoveryCopyState::kStalled:
      ++attempt.stalls;
      copy_from(partition, -1);
      break;
    case RecoveryCopyState::kWaiting:
      break;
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

bool LeaderRecovery::lead(Partition& partition, Attempt& attempt) {
  copy_from(partition, -1);
  if (waits_for_remote(partition, attempt)) return false;
  partition.replica()->end_recovery(*here_.catalog->find(partition.topic_id()), *metadata_of(here_, partition));
  isr_.check(partition);
  has_new_leaders_ = true;
  return true;
}

// The metadata records an unverified copy, so a restart does not let it lead either.
bool LeaderRecovery::withdraw(Partition& partition, int32_t ahead, RecoveryStep::Obstacle obstacle) {
  copy_from(partition, -1);
  withdrawn_.tell(
      "{} withdraws as leader: broker {} has records that it lacks, and {}. Run 'pelton-cli partition elect "
      "--unclean' to elect the most complete replica",
      partition.id().directory_name(), ahead, explain_obstacle(obstacle));
  partition.replica()->condition().on_withdrawn(*partition.replica());
  partition.end_waits();
  return true;
}

void LeaderRecovery::copy_from(Partition& partition, int32_t source) {
  partition.replica()->set_recovery_source(source);
  followers_.assign(partition);
}

}  // namespace pelton::broker
