#include "broker/replica/partition/isr_state.h"

#include <algorithm>
#include <utility>

namespace pelton::broker {
namespace {

bool lists_broker(std::span<const int32_t> ids, int32_t id) { return std::ranges::find(ids, id) != ids.end(); }

bool is_isr_eligible(const FollowerState& follower, const BrokersById& brokers) {
  auto found = brokers.find(follower.id);
  if (found == brokers.end() || found->second.fenced || found->second.shutting_down) return false;
  return follower.broker_epoch == -1 || follower.broker_epoch == found->second.epoch;
}

}  // namespace

using proto::ErrorCode;

Uuid directory_of(const PartitionInfo& info, int32_t broker) {
  const auto at = static_cast<size_t>(std::ranges::find(info.replicas, broker) - info.replicas.begin());
  return info.extra && at < info.extra->directories.size() ? info.extra->directories[at] : Uuid{};
}

void IsrState::apply(const PartitionInfo& info, int32_t min_insync_replicas, uint64_t now_ns) {
  min_insync_replicas_ = std::max(min_insync_replicas, 1);
  if (info.leader_epoch == version_.leader_epoch && info.partition_epoch < version_.partition_epoch) return;
  const IsrVersion newest{info.leader_epoch, info.partition_epoch};
  const bool changed = newest != version_;
  if (newest.leader_epoch != version_.leader_epoch) {
    handover_ = Handover::kNone;
    met_minimum_ = withdrawal_sent_ = false;
    for (FollowerState& follower : followers_) follower.was_member = false;
  }
  version_ = newest;
  recovering_ = info.extra && info.extra->leader_recovery_state != 0;
  adding_ = info.extra ? info.extra->adding_replicas.size() : 0;
  std::erase_if(followers_, [&](const FollowerState& each) { return !lists_broker(info.replicas, each.id); });
  for (const int32_t id : info.replicas) {
    if (id != leader_ && find(id) == nullptr) followers_.emplace_back().id = id;
  }
  directories_.resize(followers_.size());
  for (size_t i = 0; i < followers_.size(); ++i) {
    const Uuid directory = directory_of(info, followers_[i].id);
    if (std::exchange(directories_[i], directory) != directory) started_ns_ = now_ns;
  }
  set_isr(info.isr, now_ns);
  if (info.extra) eligible_ = info.extra->eligible_leader_replicas;
  if (changed) end_proposal();
}

// A new member has reached the high watermark, but perhaps never the log end. It gets one lag time to do so.
void IsrState::set_isr(std::span<const int32_t> members, uint64_t now_ns) {
  for (FollowerState& follower : followers_) {
    const bool member = lists_broker(members, follower.id);
    follower.was_member = follower.was_member || member;
    if (member == in_isr(follower.id)) continue;
    if (member) {
      follower.copying_ns.reset();
      follower.probation.end(now_ns);
    } else if (removal_ && removal_->follower == follower.id) {
      follower.probation.begin(removal_->limit_ns, now_ns);
    }
    follower.caught_up_ns = member ? std::optional(now_ns) : std::nullopt;
    follower.earlier_ends.clear();
  }
  isr_.assign(members.begin(), members.end());
  eligible_.clear();
  met_minimum_ = met_minimum_ || !under_min_isr();
  if (handover_ == Handover::kToEligibleReplica) {
    if (isr_.size() > 1) handover_ = Handover::kWithdraw;
  } else if (isr_.size() < 2) {
    handover_ = Handover::kNone;
  }
}

void IsrState::start(int64_t epoch_start, int64_t leader_end, uint64_t now_ns) {
  epoch_start_ = epoch_start;
  started_ns_ = now_ns;
  leader_end_ = leader_end;
  for (FollowerState& follower : followers_) {
    // A log that is loaded again keeps its leader epoch, so the copy goes on.
    const FollowerState before = std::exchange(follower, {{.id = follower.id}});
    follower.copying_ns = before.copying_ns;
    follower.probation = before.probation;
    follower.was_member = before.was_member;
    follower.divergence = before.divergence;
    if (in_isr(follower.id)) follower.caught_up_ns = now_ns;
  }
}

// A member at the old end was caught up until now. Fetches therefore need not visit the idle partitions of a session.
void IsrState::on_written(int64_t leader_end, uint64_t now_ns) {
  if (leader_end == leader_end_) return;
  for (FollowerState& follower : followers_) {
    if (follower.end_offset == leader_end_ && in_isr(follower.id)) follower.caught_up_ns = now_ns;
  }
  leader_end_ = leader_end;
}

void IsrState::on_acknowledged(int64_t end) { acknowledged_end_ = std::max(acknowledged_end_, end); }

bool IsrState::successors_have_acknowledged(int64_t high_watermark) const {
  return std::ranges::all_of(followers_, [&](const FollowerState& follower) {
    return !lists_broker(isr_.size() > 1 ? isr_ : eligible_, follower.id) ||
           std::max(follower.end_offset, high_watermark) >= acknowledged_end_;
  });
}

bool IsrState::has_eligible_successor(const BrokersById& brokers) const {
  const auto is_doubtful = [&](const FollowerState& each) {
    return !each.was_member && lists_broker(eligible_, each.id);
  };
  return isr_.size() == 1 && std::ranges::none_of(followers_, is_doubtful) &&
         std::ranges::any_of(eligible_, [&](int32_t id) { return is_available(id, brokers); });
}

ErrorCode IsrState::check_follower(int32_t id, int64_t broker_epoch, const BrokersById& brokers) const {
  if (find(id) == nullptr) return ErrorCode::kUnknownLeaderEpoch;
  auto found = brokers.find(id);
  const bool replaced = broker_epoch != -1 && found != brokers.end() && broker_epoch < found->second.epoch;
  return replaced ? ErrorCode::kNotLeaderOrFollower : ErrorCode::kNone;
}

bool IsrState::is_overtaken(const FollowerFetch& fetch) const {
  const FollowerState* known = fetch.continues_stream ? find(fetch.id) : nullptr;
  return known != nullptr && known->connection == fetch.connection &&
         (fetch.end_offset < known->end_offset || fetch.log_start_offset < known->log_start_offset);
}

void IsrState::on_fetch(const FollowerFetch& fetch, const IsrContext& context) {
  const uint64_t now_ns = context.now_ns;
  auto follower = std::ranges::find(followers_, fetch.id, &FollowerState::id);
  if (follower == followers_.end()) return;
  // The broker may have lost its log in a restart, so its earlier progress proves nothing.
  if (fetch.broker_epoch != follower->broker_epoch && !in_isr(fetch.id)) {
    follower->caught_up_ns = follower->fetched_ns = std::nullopt;
    follower->earlier_ends.clear();
  }
  follower->caught_up_ns = std::max(follower->caught_up_ns, follower->earlier_ends.reach(fetch.end_offset));
  if (fetch.end_offset >= leader_end_) {
    follower->caught_up_ns = now_ns;
  } else if (fetch.end_offset >= follower->leader_end_at_fetch) {
    follower->caught_up_ns = std::max(follower->caught_up_ns, follower->fetched_ns);
  } else if (follower->fetched_ns && (in_isr(fetch.id) || fetch.sent_offset >= follower->leader_end_at_fetch)) {
    // Commits wait for a follower that was caught up recently. One that is still copying its backlog must not count.
    follower->earlier_ends.add(follower->leader_end_at_fetch, *follower->fetched_ns, context.max_lag_ns);
  }
  static_cast<FollowerFetch&>(*follower) = fetch;
  // An emptied follower can fetch before this broker has seen it leave the ISR.
  const bool in_sync = in_isr(fetch.id) && fetch.end_offset >= follower->leader_end_at_fetch;
  const bool copying = fetch.end_offset <= fetch.log_start_offset || (follower->copying_ns && !in_sync);
  follower->copying_ns = copying ? std::optional(now_ns) : std::nullopt;
  follower->fetched_ns = now_ns;
  follower->leader_end_at_fetch = leader_end_;
  follower->divergence.reset();
}

storage::EpochEnd IsrState::settle_divergence(int32_t id, Divergence found) {
  const auto follower = std::ranges::find(followers_, id, &FollowerState::id);
  if (follower == followers_.end()) return found.leader;
  std::optional<Divergence>& reported = follower->divergence;
  if (found.leader.leader_epoch >= 0) reported = found;
  const bool stands = reported && reported->follower.leader_epoch == found.follower.leader_epoch &&
                      reported->follower.end_offset == found.follower.end_offset;
  return stands ? reported->leader : found.leader;
}

bool IsrState::is_being_copied(uint64_t since_ns) const {
  return std::ranges::any_of(followers_, [&](const FollowerState& each) { return each.copying_ns >= since_ns; });
}

int64_t IsrState::committed_end(int64_t own_end, const IsrContext& context) const {
  // The controller may elect a replica that left an ISR of this size, as one that has every committed record.
  if (under_min_isr()) return -1;
  int64_t end = own_end;
  for (const FollowerState& follower : followers_) {
    if (follower.end_offset < end && holds_high_watermark(follower, context)) end = follower.end_offset;
  }
  return end;
}

int64_t IsrState::low_watermark(int64_t own_start, const BrokersById& brokers) const {
  int64_t lowest = own_start;
  for (size_t i = 0; i < followers_.size(); ++i) {
    auto found = brokers.find(followers_[i].id);
    if (found == brokers.end() || found->second.fenced || !found->second.is_online(directories_[i])) continue;
    lowest = std::min(lowest, followers_[i].log_start_offset);
  }
  return lowest;
}

bool IsrState::propose_expansion(int32_t id, int64_t high_watermark, const IsrContext& context) {
  if (in_isr(id) || recovering_ || !may_propose(context)) return false;
  const FollowerState* follower = find(id);
  // The previous leader may have committed records up to the start of this epoch.
  if (follower == nullptr || follower->end_offset < std::max(high_watermark, epoch_start_)) return false;
  if (!is_isr_eligible(*follower, context.brokers)) return false;
  if (!follower->probation.may_return(under_min_isr(), context.now_ns)) return false;
  for (const int32_t member : isr_) add_to_proposal(member);
  add_to_proposal(id);
  return true;
}

bool IsrState::propose_shrink(const IsrContext& context) {
  auto stays = [&](int32_t id) {
    const FollowerState* follower = find(id);
    return follower == nullptr || keeps_up(*follower, context);
  };
  if (!may_propose(context) || std::ranges::all_of(isr_, stays)) return false;
  for (const int32_t member : isr_) {
    if (stays(member)) add_to_proposal(member);
  }
  return true;
}

bool IsrState::propose_recovery(const IsrContext& context) { return recovering_ && propose_unchanged(context); }

bool IsrState::propose_repetition(const IsrContext& context) {
  if (repeated_epoch_ == version_.partition_epoch || !propose_unchanged(context)) return false;
  repeated_epoch_ = version_.partition_epoch;
  return true;
}

bool IsrState::propose_unchanged(const IsrContext& context) {
  if (!may_propose(context)) return false;
  for (const int32_t member : isr_) add_to_proposal(member);
  return true;
}

IsrState::Outcome IsrState::on_response(ErrorCode error, std::span<const int32_t> new_isr, int32_t partition_epoch,
                                        uint64_t now_ns) {
  switch (error) {
    case ErrorCode::kNone: {
      const bool proposed = std::ranges::all_of(new_isr, [this](int32_t id) { return maybe_in_isr(id); });
      if (!proposed || !lists_broker(new_isr, leader_) || partition_epoch < version_.partition_epoch) {
        return Outcome::kAwaitMetadata;
      }
      set_isr(new_isr, now_ns);
      version_.partition_epoch = partition_epoch;
      recovering_ = false;
      end_proposal();
      return Outcome::kAccepted;
    }
    case ErrorCode::kIneligibleReplica:
    case ErrorCode::kOperationNotAttempted:
      end_proposal();
      repeated_epoch_ = -1;
      next_proposal_ns_ = now_ns + kRejectionBackoffNs;
      return Outcome::kRejected;
    // An earlier attempt may have succeeded, so only the metadata can show which ISR is committed.
    case ErrorCode::kInvalidUpdateVersion:
    case ErrorCode::kFencedLeaderEpoch:
    case ErrorCode::kUnknownTopicId:
    case ErrorCode::kUnknownTopicOrPartition:
    case ErrorCode::kInvalidRequest:
    case ErrorCode::kNewLeaderElected:
      return Outcome::kAwaitMetadata;
    default:
      return Outcome::kRetry;
  }
}

StallFacts IsrState::stall_facts(int64_t own_end, int64_t high_watermark, const IsrContext& context) const {
  StallFacts facts{.follower_end = own_end,
                   .others_end = own_end,
                   .leader_end = leader_end_,
                   .min_isr = min_isr(),
                   .changing = recovering_ || handing_over() || !may_propose(context)};
  for (const FollowerState& follower : followers_) {
    if (!holds_high_watermark(follower, context)) continue;
    // A follower that has not fetched in this leader epoch lacks no committed record.
    const int64_t end = std::max(follower.end_offset, high_watermark);
    facts.others_end = std::min(facts.others_end, std::max(end, facts.follower_end));
    if (end >= facts.follower_end) continue;
    facts.follower = follower.id;
    facts.follower_end = end;
  }
  facts.remaining = isr_.size() - (in_isr(facts.follower) ? 1 : 0);
  facts.remaining_work = std::ranges::all_of(
      isr_, [&](int32_t id) { return id == leader_ || id == facts.follower || is_available(id, context.brokers); });
  return facts;
}

bool IsrState::propose_removal(const StallRemoval& removal, const IsrContext& context) {
  const auto follower = std::ranges::find(followers_, removal.follower, &FollowerState::id);
  if (follower == followers_.end() || !may_propose(context)) return false;
  if (!in_isr(removal.follower)) {
    follower->probation.begin(removal.limit_ns, context.now_ns);
    return false;
  }
  for (const int32_t member : isr_) {
    if (member != removal.follower) add_to_proposal(member);
  }
  removal_ = removal;
  return true;
}

void IsrState::advance_probation(int32_t id, int64_t high_watermark, uint64_t limit_ns, uint64_t now_ns) {
  const auto follower = std::ranges::find(followers_, id, &FollowerState::id);
  if (follower != followers_.end())
    follower->probation.on_fetch(follower->end_offset, high_watermark, limit_ns, now_ns);
}

bool IsrState::has_probation_to_check(int64_t high_watermark) const {
  return std::ranges::any_of(followers_, [&](const FollowerState& each) {
    return each.probation.needs_checks(each.end_offset, high_watermark);
  });
}

void IsrState::check_probations(int64_t high_watermark) {
  for (FollowerState& follower : followers_) follower.probation.on_check(follower.end_offset, high_watermark);
}

void IsrState::forget_probations() {
  removal_.reset();
  for (FollowerState& follower : followers_) follower.probation = {};
}

bool IsrState::in_isr(int32_t id) const { return lists_broker(isr_, id); }

bool IsrState::maybe_in_isr(int32_t id) const {
  return in_isr(id) || std::ranges::find(proposal_, id, &IsrMember::id) != proposal_.end();
}

bool IsrState::is_settled(int32_t id) const {
  const FollowerState* follower = find(id);
  return follower != nullptr && follower->end_offset == leader_end_ && in_isr(id);
}

bool IsrState::is_available(int32_t id, const BrokersById& brokers) const {
  const FollowerState* follower = find(id);
  const auto found = brokers.find(id);
  if (follower == nullptr || found == brokers.end() || found->second.fenced || found->second.shutting_down) {
    return false;
  }
  return found->second.is_online(directories_[static_cast<size_t>(follower - followers_.data())]);
}

size_t IsrState::min_isr() const { return std::min(static_cast<size_t>(min_insync_replicas_), replica_count()); }

const FollowerState* IsrState::find(int32_t id) const {
  auto found = std::ranges::find(followers_, id, &FollowerState::id);
  return found == followers_.end() ? nullptr : &*found;
}

bool IsrState::keeps_up(const FollowerState& follower, const IsrContext& context) const {
  if (follower.end_offset == leader_end_) return true;
  return follower.caught_up_ns && context.now_ns - *follower.caught_up_ns <= context.max_lag_ns;
}

bool IsrState::holds_high_watermark(const FollowerState& follower, const IsrContext& context) const {
  if (maybe_in_isr(follower.id)) return true;
  // Otherwise, a follower of a busy partition might never reach the high watermark.
  return !follower.probation.is_ignored() && keeps_up(follower, context) && is_isr_eligible(follower, context.brokers);
}

bool IsrState::may_propose(const IsrContext& context) const {
  return proposal_.empty() && context.now_ns >= next_proposal_ns_;
}

void IsrState::add_to_proposal(int32_t id) {
  const FollowerState* follower = find(id);
  proposal_.push_back({id, follower == nullptr ? -1 : follower->broker_epoch});
}

void IsrState::end_proposal() {
  proposal_.clear();
  removal_.reset();
}

}  // namespace pelton::broker
