#include "broker/replica/rules/recovery_rules.h"

#include <algorithm>

namespace pelton::broker {
namespace {

// For this time after its startup, a broker assumes that fenced brokers are starting too.
constexpr uint64_t kAwaitStartingBrokersNs = 10'000'000'000;
// The registration of a broker can itself cause the election, and that broker then still has to recover its logs.
constexpr uint64_t kAwaitRestartedBrokersNs = 120'000'000'000;
constexpr int kMaxStalledCopies = 3;

enum class CopyRelation : uint8_t { kNotAhead, kContinues, kDiverges };

int64_t own_end_of(const RecoveringLeader& leader, int32_t epoch) {
  return leader.epochs.end_of(epoch, leader.end.offset).end_offset;
}

// Returns whether a leader that wrote nothing fits between the epoch and this election. Its own election and its loss
// take two epochs.
bool may_have_silent_successor(const RecoveringLeader& leader, int32_t epoch) {
  return epoch < leader.leader_epoch - 2;
}

// Returns an offset from which on the two logs have no batch in common.
int64_t fork_of(const RecoveringLeader& leader, const CopyReport& other) {
  int64_t fork = leader.end.offset;
  for (const int64_t end : {other.common.end_offset, own_end_of(leader, other.common.leader_epoch)}) {
    if (end >= 0) fork = std::min(fork, end);
  }
  return fork;
}

// With `outvoted`, every later epoch counts as ahead.
CopyRelation relate_copy(const RecoveringLeader& leader, const CopyReport& other, bool outvoted) {
  using enum CopyRelation;
  const LogEnd own = leader.end;
  if (other.end.epoch < 0 || !other.end.is_ahead_of(own)) return kNotAhead;
  if (own.offset == 0 || (other.common.leader_epoch == own.epoch && other.common.end_offset >= own.offset)) {
    return kContinues;
  }
  // A later epoch alone proves nothing. Its leader may have committed none of its records, and may have been replaced
  // by a leader that wrote nothing.
  const bool commits_more = other.high_watermark > fork_of(leader, other);
  if (!outvoted && !commits_more && may_have_silent_successor(leader, other.end.epoch)) return kNotAhead;
  return own.epoch < 0 ? kContinues : kDiverges;
}

// Returns whether so many replicas have diverged in later epochs that the rest cannot have formed a minimum ISR since.
bool is_outvoted(const RecoveringLeader& leader, const ReportsByBroker& reports) {
  const auto diverged = std::ranges::count_if(reports, [&](const auto& entry) {
    return relate_copy(leader, entry.second, /*outvoted=*/true) == CopyRelation::kDiverges;
  });
  return diverged >= 2 && leader.replicas - diverged < leader.min_insync_replicas;
}

RecoveryStep withdraw_for(int32_t broker, RecoveryStep::Obstacle obstacle) {
  return {.action = RecoveryStep::Action::kWithdraw, .broker = broker, .obstacle = obstacle};
}

}  // namespace

bool awaits_report(const SilentReplica& replica) {
  if (replica.unfenced_for_ns && *replica.unfenced_for_ns < kAwaitStartingBrokersNs) return true;
  return replica.active && !replica.survey_expired;
}

bool awaits_restart(uint64_t waited_ns) { return waited_ns < kAwaitRestartedBrokersNs; }

// A last epoch that no other replica has may hide committed records in two ways. A leader that wrote nothing may have
// committed them later. Or the epoch is damaged, and the batch is one of those records.
std::optional<int64_t> yield_offset(const RecoveringLeader& leader, const ReportsByBroker& reports,
                                    const CopyReport& other) {
  const LogEnd own = leader.end;
  const auto shares_epoch = [&](const auto& entry) { return entry.second.end.epoch >= own.epoch; };
  if (std::ranges::any_of(reports, shares_epoch)) return std::nullopt;
  const int64_t fork = own_end_of(leader, other.end.epoch);
  if (fork < 0 || fork >= own.offset || other.high_watermark <= fork) return std::nullopt;
  const bool replaced = may_have_silent_successor(leader, own.epoch) && fork >= leader.high_watermark;
  const bool damaged =
      leader.unconfirmed_epoch && leader.epochs.epoch_of(fork) == own.epoch && other.end.offset >= own.offset;
  return replaced || damaged ? std::optional(fork) : std::nullopt;
}

KnownCommit update_known_commit(const RecoveringLeader& leader, const ReportsByBroker& reports, KnownCommit known) {
  // A power loss may have taken the records of a page-cache topic from the replica that had reported them.
  const auto renewed = reports.find(known.broker);
  if (renewed != reports.end() && renewed->second.end.offset >= 0 && !leader.synced_topic) {
    known.offset = std::min(known.offset, renewed->second.end.offset);
  }
  const bool outvoted = is_outvoted(leader, reports);
  for (const auto& [id, report] : reports) {
    // On a page-cache topic, an ordinary power loss takes committed records too, and must not need an operator.
    const bool counts = relate_copy(leader, report, outvoted) == CopyRelation::kContinues ||
                        (report.state == CopyState::kUnknown && leader.synced_topic);
    if (counts && report.high_watermark > known.offset) known = {report.high_watermark, id};
  }
  return known;
}

RecoveryStep compare_logs(const RecoveringLeader& leader, const ReportsByBroker& reports, KnownCommit known,
                          int stalls) {
  using enum RecoveryStep::Action;
  using enum RecoveryStep::Obstacle;
  const bool outvoted = is_outvoted(leader, reports);
  int32_t source = -1;
  int32_t superseding = -1;
  LogEnd best = leader.end;
  for (const auto& [id, report] : reports) {
    if (report.supersedes) superseding = id;
    // After a stall, another replica with the same end gets its turn.
    const bool better = stalls % 2 == 0 ? report.end.is_ahead_of(best) : !best.is_ahead_of(report.end);
    if (relate_copy(leader, report, outvoted) == CopyRelation::kNotAhead || !better) continue;
    source = id;
    best = report.end;
  }
  if (source < 0 && superseding >= 0) return withdraw_for(superseding, kCannotCopy);
  if (source < 0) return conclude_recovery(leader.end.offset, known);
  const CopyReport& other = reports.at(source);
  if (relate_copy(leader, other, outvoted) == CopyRelation::kDiverges) {
    // A power loss just after a change of leader leaves a tail that this replica was about to truncate as a follower.
    // It is removed only if neither log is known to have committed records after the fork.
    const int64_t fork = fork_of(leader, other);
    const bool removable = fork >= std::max(leader.high_watermark, other.high_watermark) && fork < leader.end.offset;
    return removable ? RecoveryStep{kTruncate, source, fork} : withdraw_for(source, kDiverged);
  }
  return stalls < kMaxStalledCopies ? RecoveryStep{kCopy, source} : withdraw_for(source, kNoProgress);
}

RecoveryStep conclude_recovery(int64_t log_end, KnownCommit known) {
  return known.offset > log_end ? withdraw_for(known.broker, RecoveryStep::Obstacle::kCommitted) : RecoveryStep{};
}

RecoveryCopyState judge_recovery_copy(const RecoveryCopy& copy) {
  using enum RecoveryCopyState;
  if (!copy.target.is_ahead_of(copy.end) && copy.written_end == copy.end.offset) return kComplete;
  if (copy.end.offset > copy.reached) return kAdvanced;
  return copy.expired ? kStalled : kWaiting;
}

}  // namespace pelton::broker
