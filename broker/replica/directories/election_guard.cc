#include "broker/replica/directories/election_guard.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/peer/peer_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

bool has_broker(const std::vector<int32_t>& brokers, int32_t id) { return std::ranges::count(brokers, id) > 0; }

std::string absolute_path(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  return error ? path : absolute.string();
}

}  // namespace

ElectionGuard::ElectionGuard(BrokerShard& here, PeerShard& peers, OtherCopies::Responded recheck)
    : here_(here),
      peers_(peers),
      health_(here),
      adoptions_(here),
      others_(here, peers, std::move(recheck)),
      refills_(here, others_),
      removed_(here, others_),
      unverified_(here.shard.loop(), LogLevel::kError,
                  "replicas on this shard cannot lead before they have rejoined the ISR or were adopted with "
                  "'pelton-cli log adopt'"),
      unanswered_(here.shard.loop(), LogLevel::kWarn, "handovers on this shard have found no running successor") {}

ReplicaStanding ElectionGuard::standing_of(const PartitionInfo& info, const storage::LogDir* home) const {
  using enum ReplicaStanding::Leader;
  const int32_t self = here_.config.node_id;
  const bool unassigned = is_unassigned_directory(info.directory);
  ReplicaStanding standing{
      .leader = info.leader < 0 ? kNone : (info.leader == self ? kSelf : kOther),
      .sole_replica = info.replicas.size() <= 1,
      .in_isr = has_broker(info.isr, self),
      .other_member_electable = std::ranges::any_of(
          info.isr, [&](int32_t id) { return is_successor(here_, info, id); }),
      .directory = info.directory,
      .directory_online = unassigned || find_online_directory(here_.log_dirs, info.directory) != nullptr,
      .names_copy = home != nullptr && (unassigned || find_named_directory(here_.log_dirs, info.directory) == home)};
  if (info.extra != nullptr) {
    const std::vector<int32_t>& eligible = info.extra->eligible_leader_replicas;
    standing.leader_recovers = info.extra->leader_recovery_state != 0;
    standing.eligible = has_broker(eligible, self) || has_broker(info.extra->last_known_elr, self);
    standing.has_eligible_replicas = !eligible.empty();
  }
  return standing;
}

bool ElectionGuard::is_candidate(const PartitionInfo& info) const { return standing_of(info, nullptr).is_candidate(); }

// Only an unclean registration ends an eligibility. Apache Kafka would otherwise let the partial log lead, if it
// started next on this directory.
void ElectionGuard::stop() {
  others_.stop();
  for (const ReplicaKey& key : adoptions_.watched()) {
    Partition* partition = here_.partitions->find(key.topic_id, key.index);
    if (partition == nullptr || partition->replica()->condition().verified()) continue;
    const PartitionInfo* info = here_.catalog->find_partition(partition->id().topic, key.index);
    if (info == nullptr || !is_candidate(*info)) continue;
    // If the metadata still names this copy, the next startup would take it for the current one.
    if (info->directory != kIncompleteDirectoryId && !standing_of(*info, partition->log().home()).names_copy) continue;
    for (storage::LogDir* directory : here_.log_dirs.online()) storage::LogRemoval::withhold_broker_epoch(*directory);
    return;
  }
}

ElectionVerdict ElectionGuard::judge(Partition& partition, const PartitionInfo& info, std::optional<Uuid> move_target) {
  const ReplicaStanding standing = standing_of(info, partition.log().home());
  ReplicaCondition& condition = partition.replica()->condition();
  if (!standing.follows()) condition.refill().on_leader_changed();
  const RefillStep step = refills_.advance(partition, info, standing);
  ElectionVerdict verdict;
  if (step.decides) {
    verdict.assign = step.assign;
  } else if (partition.log().failed()) {
    verdict = judge_offline(partition, info, standing);
  } else {
    if (!condition.complete()) advance_trust(partition, standing);
    verdict = condition.verified() ? judge_working(partition, info, standing, move_target)
                                   : judge_unverified(partition, standing);
  }
  verdict.check_again = verdict.check_again || step.pending;
  return verdict;
}

ElectionVerdict ElectionGuard::judge_working(Partition& partition, const PartitionInfo& info,
                                             const ReplicaStanding& standing, std::optional<Uuid> move_target) {
  WorkingCopy copy{.directory = move_target.value_or(partition.log().home()->directory_id()),
                   .impaired = partition.replica()->condition().impairment().has_value()};
  IsrState* led = partition.replica()->isr_state();
  if (led != nullptr && led->handing_over() && (!copy.impaired || led->handover() == Handover::kToEligibleReplica)) {
    copy.handover = advance_handover(partition, info);
  }
  if (needs_response(standing, copy)) {
    const std::optional<bool> responds =
        others_.successor_responds({partition.topic_id(), info.index}, &partition, info);
    copy.successor_responds = responds == true;
    // All writes wait for their commit during a handover.
    if (responds == false && copy.handover && !led->withdrawal_sent()) {
      led->set_handover(Handover::kNone);
      unanswered_.tell("{} keeps its leadership, because its successor does not respond. Check that broker",
                       partition.id().directory_name());
    }
  }
  const ElectionVerdict verdict = judge_working_copy(standing, copy);
  if (verdict.assign && led != nullptr) led->on_withdrawal_sent();
  return verdict;
}

HandoverStep ElectionGuard::advance_handover(Partition& leader, const PartitionInfo& info) {
  IsrState& state = *leader.replica()->isr_state();
  if (state.handover() == Handover::kToEligibleReplica) {
    const ControllerContact& contact = peers_.controller_contact();
    const bool has_successor = state.has_eligible_successor(*here_.catalog->brokers());
    if (has_successor && state.handover_period() == contact.period()) return HandoverStep::kYield;
    // Only the next controller's metadata shows whether the previous one has accepted the withdrawal.
    if (has_successor && contact.horizon().dead_since_ns == 0) return HandoverStep::kWait;
    state.set_handover(Handover::kNone);
    return HandoverStep::kGiveUp;
  }
  HandoverFacts facts{
      .forced = state.handover() == Handover::kWithdraw || state.handover() == Handover::kToIntactCopy,
      .isr_has_acknowledged = state.successors_have_acknowledged(leader.high_watermark().offset),
      .uncommitted_damage = leader.replica()->has_uncommitted_damage(),
      // The controller may have accepted a smaller ISR than the metadata shows, or may be about to.
      .members = std::min(state.isr().size(), state.proposal().empty() ? SIZE_MAX : state.proposal().size()),
      .min_isr = state.min_isr()};
  if (needs_spare(facts)) facts.spare = is_spare(leader, info);
  const HandoverStep step = next_handover_step(facts);
  if (step == HandoverStep::kGiveUp) state.set_handover(IsrState::Handover::kNone);
  if (step != HandoverStep::kWithdraw || state.handover() != Handover::kToIntactCopy) return step;
  // The report is the last condition, so that it is fresh at the withdrawal.
  const std::optional<bool> intact = others_.successor_is_intact(leader, info);
  if (!intact) return HandoverStep::kWait;
  state.set_handover(*intact ? Handover::kWithdraw : Handover::kNone);
  return *intact ? HandoverStep::kWithdraw : HandoverStep::kGiveUp;
}

// Only copies count, because a damaged replica may be leaving too. The result is empty until they have reported.
std::optional<bool> ElectionGuard::is_spare(Partition& partition, const PartitionInfo& info) {
  if (!can_spare(here_, partition, info)) return false;
  const std::optional<size_t> copies = others_.count_copies(partition, info);
  return copies ? std::optional(*copies >= min_isr_of(here_, partition, info)) : std::nullopt;
}

ElectionVerdict ElectionGuard::judge_offline(Partition& partition, const PartitionInfo& info,
                                             const ReplicaStanding& standing) {
  const ReplicaCondition& condition = partition.replica()->condition();
  OfflineCopy copy{.verified = condition.verified(),
                   .max_lag_ns = ns_of_ms(here_.config.cluster.replica_lag_time_max_ms)};
  if (const storage::LogDir* home = partition.log().home()) {
    copy.home = home->directory_id();
    copy.home_offline = home->offline();
  }
  if (const auto began_ns = condition.reload().began_ns())
    copy.reloading_for_ns = here_.shard.loop().now_ns() - *began_ns;
  if (needs_spare(standing, copy)) copy.spare = is_spare(partition, info);
  return judge_offline_copy(standing, copy);
}

void ElectionGuard::advance_trust(Partition& partition, const ReplicaStanding& standing) {
  ReplicaCondition& condition = partition.replica()->condition();
  const TrustFacts facts{.state = condition.trust().state(),
                         .behind = condition.trust().partial()->behind,
                         .moved_by_hand = condition.trust().partial()->moved_end == partition.log().next_offset(),
                         .replaced_end = refills_.replaced_end(partition)};
  const TrustStep step = next_trust_step(standing, facts);
  condition.trust().on_compared();
  if (step == TrustStep::kCatchUp) condition.on_catch_up_needed(sufficient_end(standing, facts), *partition.replica());
  if (step == TrustStep::kVerify) condition.on_excluded();
  if (step != TrustStep::kComplete) return adoptions_.watch({partition.topic_id(), partition.id().partition});
  // An unclean election makes a partial copy a member of the ISR too.
  refills_.finish(partition, /*has_rejoined=*/facts.state == Trust::State::kJoining && standing.follows());
  condition.on_completed();
}

ElectionVerdict ElectionGuard::judge_unverified(Partition& partition, const ReplicaStanding& standing) {
  Trust& trust = partition.replica()->condition().trust();
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const bool has_leader = standing.leader != ReplicaStanding::Leader::kNone;
  trust.on_leaderless(!has_leader && is_active_broker(here_, here_.config.node_id), now_ns);
  if (needs_operator(*trust.partial(), now_ns) && standing.sole_replica) {
    unverified_.tell(
        "{0} became the only replica before it had copied the records, so it does not lead. The broker of the previous "
        "replica keeps them in a -stray directory, which you can copy here (docs/log-directories.md). To give them up "
        "instead, run 'pelton-cli log adopt {0}'",
        absolute_path(partition.log().directory()));
  } else if (needs_operator(*trust.partial(), now_ns)) {
    unverified_.tell(
        "{0} may lack committed records, because the cluster's metadata does not name this copy, and the partition has "
        "no leader. Restore the right disk, or start the brokers of the other replicas and run 'pelton-cli partition "
        "elect --unclean'. To accept this copy anyway, run 'pelton-cli log adopt {0}'",
        absolute_path(partition.log().directory()));
  }
  return judge_unverified_copy(standing, *trust.partial(), now_ns);
}

ElectionVerdict ElectionGuard::judge_uncreated(const ReplicaKey& key, const PartitionInfo& info) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const uint64_t since_ns = uncreated_since_ns_.try_emplace(key, now_ns).first->second;
  const ReplicaStanding standing = standing_of(info, nullptr);
  UncreatedCopy copy{.waited_ns = now_ns - since_ns};
  if (needs_response(standing, copy)) copy.successor_responds = others_.successor_responds(key, nullptr, info) == true;
  return judge_uncreated_copy(standing, copy);
}

}  // namespace pelton::broker
