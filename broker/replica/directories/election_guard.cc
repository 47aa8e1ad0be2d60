#include "broker/replica/directories/election_guard.h"

#include <algorithm>
#include <filesystem>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/partition_set.h"
#include "broker/replica/partition/replica.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// Brokers that start together need this long to elect a leader for an unverified copy.
constexpr uint64_t kLeaderlessGraceNs = 5'000'000'000;
constexpr uint64_t kUncreatedGraceNs = 3'000'000'000;
// Writes wait this long for a replica that loads its log again, if they can continue without it.
constexpr int64_t kSpareReloadGraceMs = 1'000;

bool has_broker(const std::vector<int32_t>& brokers, int32_t id) { return std::ranges::count(brokers, id) > 0; }

std::string absolute_path(const std::string& path) {
  std::error_code error;
  const std::filesystem::path absolute = std::filesystem::absolute(path, error);
  return error ? path : absolute.string();
}

// The result tells a later startup which copy was the current one, if that is known.
Uuid offline_id(Uuid directory) {
  return is_unassigned_directory(directory) ? kLostDirectoryId : withdrawn_id(directory);
}

// The successor's log replaces the leader's, so it needs the records that were written with acks=1 or acks=0. Followers
// cannot get past a damaged batch, though.
bool awaits_followers(Partition& leader, const IsrState& state) {
  return !state.isr_has_acknowledged(leader.high_watermark().offset) && !leader.replica()->has_uncommitted_damage();
}

}  // namespace

ElectionGuard::ElectionGuard(BrokerShard& here, PeerShard& peers)
    : here_(here),
      health_(here),
      adoptions_(here),
      others_(here, peers),
      refills_(here, others_),
      removed_(here, others_),
      unverified_(here.shard.loop(), LogLevel::kError,
                  "replicas on this shard cannot lead before they have rejoined the ISR or were adopted with "
                  "'pelton-cli log adopt'") {}

bool ElectionGuard::is_electable(const PartitionInfo& info) const {
  return is_unassigned_directory(info.directory) || find_online_directory(here_.log_dirs, info.directory) != nullptr;
}

// Returns whether a startup would take the copy in `home` for the current one.
bool ElectionGuard::vouches_for(const PartitionInfo& info, const storage::LogDir* home) const {
  return is_unassigned_directory(info.directory) || find_named_directory(here_.log_dirs, info.directory) == home;
}

bool ElectionGuard::is_in_isr(const PartitionInfo& info) const { return has_broker(info.isr, here_.config.node_id); }

bool ElectionGuard::is_candidate(const PartitionInfo& info) const {
  const int32_t self = here_.config.node_id;
  return is_in_isr(info) || (info.extra != nullptr && (has_broker(info.extra->eligible_leader_replicas, self) ||
                                                       has_broker(info.extra->last_known_elr, self)));
}

// Only an unclean registration ends an eligibility. Apache Kafka would otherwise let the partial log lead, if it
// started next on this directory.
void ElectionGuard::stop() {
  others_.stop();
  for (const ReplicaKey& key : adoptions_.watched()) {
    Partition* partition = here_.partitions->find(key.topic_id, key.index);
    if (partition == nullptr || partition->replica()->condition().verified) continue;
    const PartitionInfo* info = here_.catalog->find_partition(partition->id().topic, key.index);
    if (info == nullptr || info->directory != kIncompleteDirectoryId || !is_candidate(*info)) continue;
    for (storage::LogDir* directory : here_.log_dirs.online()) storage::LogRemoval::withhold_broker_epoch(*directory);
    return;
  }
}

bool ElectionGuard::follows(const PartitionInfo& info) const {
  return info.leader >= 0 && info.leader != here_.config.node_id;
}

bool ElectionGuard::can_take_over(const PartitionInfo& info, int32_t broker) const {
  return is_successor(here_, info, broker);
}

bool ElectionGuard::has_successor(const PartitionInfo& info) const {
  return follows(info) || std::ranges::any_of(info.isr, [&](int32_t broker) { return can_take_over(info, broker); });
}

// A late fetch can admit the replica to the ISR again. Repeating the assignment removes it.
ElectionGuard::Verdict ElectionGuard::withdraw(Uuid id, const PartitionInfo& info) const {
  const bool in_effect = info.directory == id && !(follows(info) && is_in_isr(info));
  return {.assign = in_effect ? std::nullopt : std::optional(id)};
}

ElectionGuard::Verdict ElectionGuard::judge(Partition& partition, const PartitionInfo& info,
                                            std::optional<Uuid> move_target) {
  ReplicaCondition& condition = partition.replica()->condition();
  if (!follows(info)) condition.refill = Refill::kNone;
  if (condition.verified || partition.log().failed()) condition.progress.excluded = false;
  const Refills::Step step = refills_.advance(partition, info);
  Verdict verdict = step.decides ? Verdict{.assign = step.assign} : judge_copy(partition, info, move_target);
  verdict.check_again = verdict.check_again || step.pending;
  return verdict;
}

ElectionGuard::Verdict ElectionGuard::judge_copy(Partition& partition, const PartitionInfo& info,
                                                 std::optional<Uuid> move_target) {
  if (partition.log().failed()) return judge_offline(partition, info);
  ReplicaCondition& condition = partition.replica()->condition();
  if (!condition.verified && !verify(partition, info)) return judge_unverified(partition, info);
  const IsrState* led = partition.replica()->isr_state();
  const bool hands_over = led != nullptr && led->handing_over();
  const bool steps_back = condition.impairment || (hands_over && advance_handover(partition, info));
  if (!steps_back || !has_successor(info)) {
    // A successor can become active or catch up without a change of this partition.
    return {.electable = true, .check_again = condition.impairment || hands_over};
  }
  return withdraw(withdrawn_id(move_target.value_or(partition.log().home()->directory_id())), info);
}

// Returns whether the leader withdraws now. A handover that would take the ISR below its minimum is given up.
bool ElectionGuard::advance_handover(Partition& leader, const PartitionInfo& info) {
  IsrState& state = *leader.replica()->isr_state();
  if (awaits_followers(leader, state)) return false;
  if (state.handover() == IsrState::Handover::kWithdraw) return true;
  // The controller may have accepted a smaller ISR than the metadata shows, or may be about to.
  const size_t members = std::min(state.isr().size(), state.proposal().empty() ? SIZE_MAX : state.proposal().size());
  const std::optional<bool> spare = members > state.min_isr() ? is_spare(leader, info) : false;
  if (spare == false) state.set_handover(IsrState::Handover::kNone);
  return spare == true;
}

// At the minimum ISR, a withdrawal would let no write continue, so the load gets as much time as a slow follower.
bool ElectionGuard::awaits_reload(Partition& partition, const PartitionInfo& info) {
  const uint64_t since_ns = partition.replica()->condition().gaps.reload_ns;
  if (since_ns == 0) return false;
  const int64_t grace_ms =
      is_spare(partition, info) == true ? kSpareReloadGraceMs : here_.config.cluster.replica_lag_time_max_ms;
  return here_.shard.loop().now_ns() < since_ns + ns_of_ms(grace_ms);
}

// Only copies count, because a damaged replica may be leaving too. The result is empty until they have reported.
std::optional<bool> ElectionGuard::is_spare(Partition& partition, const PartitionInfo& info) {
  if (!can_spare(here_, partition, info)) return false;
  const std::optional<size_t> copies = others_.count_copies(partition, info);
  return copies ? std::optional(*copies >= min_isr_of(here_, partition, info)) : std::nullopt;
}

ElectionGuard::Verdict ElectionGuard::judge_offline(Partition& partition, const PartitionInfo& info) {
  const storage::LogDir* home = partition.log().home();
  if (home != nullptr && !partition.replica()->condition().verified && vouches_for(info, home)) {
    return {.assign = kIncompleteDirectoryId};
  }
  if (awaits_reload(partition, info)) return {.check_again = true};
  if (is_electable(info)) {
    const bool is_current = home != nullptr && partition.replica()->condition().verified;
    return {.assign = offline_id(is_current ? home->directory_id() : info.directory)};
  }
  // Heartbeats take care of an offline directory.
  if (home == nullptr || home->offline() || !follows(info)) return {};
  return withdraw(info.directory, info);
}

// An earlier copy may have made the broker a candidate, so that alone does not show that this one is complete. Being in
// the ISR is not required, because one catalog can contain both the admission and the removal.
bool ElectionGuard::verify(Partition& partition, const PartitionInfo& info) {
  ReplicaCondition& condition = partition.replica()->condition();
  RefillProgress& progress = condition.progress;
  const bool incomplete = info.directory == kIncompleteDirectoryId;
  if (incomplete && !is_candidate(info)) progress.excluded = true;
  // A leader admits a follower at the high watermark, and may crash before the follower has caught up with its end.
  const bool trusts_admission = progress.excluded && !refills_.is_behind_replaced_copy(partition);
  const bool rejoined = incomplete && is_candidate(info) && (condition.caught_up || trusts_admission);
  const bool moved = std::exchange(progress.moved_end, -1) == partition.log().next_offset();
  if (!rejoined && !moved && info.replicas.size() > 1) return false;
  if (rejoined) refills_.finish(partition);
  progress = {};
  condition.verified = true;
  return true;
}

// A copy that has a leader needs no operator. Returns true while it is too early to tell.
bool ElectionGuard::report_leaderless(Partition& partition, const PartitionInfo& info) {
  uint64_t& since_ns = partition.replica()->condition().progress.leaderless_ns;
  if (info.leader >= 0 || !is_active_broker(here_, here_.config.node_id)) {
    since_ns = 0;
    return info.leader < 0;
  }
  if (since_ns == 0) since_ns = here_.shard.loop().now_ns();
  if (here_.shard.loop().now_ns() < since_ns + kLeaderlessGraceNs) return true;
  unverified_.tell(
      "{0} may lack committed records, because the cluster's metadata does not name this copy, and the partition has "
      "no leader. Restore the right disk, or start the brokers of the other replicas and run 'pelton-cli partition "
      "elect --unclean'. To accept this copy anyway, run 'pelton-cli log adopt {0}'",
      absolute_path(partition.log().directory()));
  return false;
}

ElectionGuard::Verdict ElectionGuard::judge_unverified(Partition& partition, const PartitionInfo& info) {
  adoptions_.watch({partition.topic_id(), partition.id().partition});
  const bool awaits_leader = report_leaderless(partition, info);
  if (follows(info) && info.directory == kIncompleteDirectoryId) {
    // Only a fetch of an earlier copy can have admitted one that is behind.
    Verdict verdict = partition.replica()->condition().progress.behind ? withdraw(info.directory, info) : Verdict{};
    verdict.check_again = is_candidate(info);
    return verdict;
  }
  // The controller elects an eligible leader replica only if the ISR is empty. Repeating the assignment leaves it.
  const bool blocks_others = is_in_isr(info) && info.extra != nullptr && !info.extra->eligible_leader_replicas.empty();
  if (blocks_others && info.directory == kIncompleteDirectoryId) return {.assign = kIncompleteDirectoryId};
  // Until this copy starts to fetch, the one that the metadata names may return and is still complete.
  if (follows(info) || vouches_for(info, partition.log().home())) return {.assign = kIncompleteDirectoryId};
  return {.assign = is_electable(info) ? std::optional(withdrawn_id(info.directory)) : std::nullopt,
          .check_again = awaits_leader};
}

ElectionGuard::Verdict ElectionGuard::judge_uncreated(const ReplicaKey& key, const PartitionInfo& info) {
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const uint64_t since_ns = uncreated_since_ns_.try_emplace(key, now_ns).first->second;
  if (now_ns < since_ns + kUncreatedGraceNs || !is_electable(info) || !has_successor(info))
    return {.check_again = true};
  return {.assign = offline_id(info.directory)};
}

}  // namespace pelton::broker
