// Rebalancing: waiting for the members to join, the next generation, and the timeouts.
#include <algorithm>
#include <vector>

#include "broker/coordinator/classic/classic_groups.h"
#include "reactor/base/check.h"

namespace pelton::broker::group {

using proto::ErrorCode;
using proto::JoinGroupResponse;

namespace {

void remove_timed_out(ClassicGroup& group, const std::string& member_id, std::string_view reason) {
  const ClassicMember& member = *group.member(member_id);
  log_member_timed_out(group.id(), {reason, member_id, member.client_id, member.client_host});
  group.remove(member_id);
}

}  // namespace

void ClassicGroups::prepare_or_complete(Entry& group, const RebalanceCause& cause) {
  if (group.can_rebalance()) {
    prepare_rebalance(group, cause);
  } else {
    maybe_complete_join(group);
  }
}

void ClassicGroups::log_completion(const Entry& group) {
  log_rebalance_completed({group.id(), "classic", group.generation(), group.members().size()},
                          group.protocol_name() ? std::string_view(*group.protocol_name()) : "",
                          environment_.now_ns() - group.rebalance_began_ns);
}

void ClassicGroups::prepare_rebalance(Entry& group, const RebalanceCause& cause) {
  log_rebalance_started({group.id(), "classic", group.generation()}, cause);
  if (!group.is(GroupState::kCompletingRebalance)) group.rebalance_began_ns = environment_.now_ns();
  if (group.is(GroupState::kCompletingRebalance)) {
    for (const auto& [id, member] : group.members()) member->set_assignment({});
    propagate_assignment(group, ErrorCode::kRebalanceInProgress);
  }
  group.forgive_syncs();
  environment_.timers().cancel(group.sync_timer);

  group.initial = group.is(GroupState::kEmpty);
  group.transition_to(GroupState::kPreparingRebalance, now_ms());
  if (group.initial) {
    group.delay_ms = config_.initial_rebalance_delay_ms;
    group.remaining_ms = std::max(group.rebalance_timeout_ms() - group.delay_ms, 0);
    start_timer(group.join_timer, group.delay_ms);
  } else if (group.all_joined()) {
    complete_join(group);
  } else {
    start_timer(group.join_timer, group.rebalance_timeout_ms());
  }
}

void ClassicGroups::maybe_complete_join(Entry& group) {
  bool waits_for_more = group.previous_state() == GroupState::kEmpty;
  if (!group.is(GroupState::kPreparingRebalance) || waits_for_more) return;
  if (group.all_joined()) {
    complete_join(group);
  } else if (group.awaiting_join() > 0 && !group.join_timer.active()) {
    // The first to come back after nobody did.
    start_timer(group.join_timer, group.rebalance_timeout_ms());
  }
}

void ClassicGroups::join_due(Entry& group) {
  if (!group.initial || !group.new_member_added || group.remaining_ms == 0) {
    complete_join(group);
    return;
  }
  group.new_member_added = false;
  int32_t delay = std::min(config_.initial_rebalance_delay_ms, group.remaining_ms);
  group.remaining_ms = std::max(group.remaining_ms - group.delay_ms, 0);
  group.delay_ms = delay;
  start_timer(group.join_timer, delay);
}

void ClassicGroups::complete_join(Entry& group) {
  CHECK(group.is(GroupState::kPreparingRebalance));
  environment_.timers().cancel(group.join_timer);
  group.initial = false;

  std::vector<std::string> missing;
  size_t absent = group.members().size() - group.awaiting_join();
  for (auto at = group.members().begin(); absent > 0; ++at) {
    if (at->second->awaiting_join()) continue;
    --absent;
    if (!at->second->is_static()) missing.push_back(at->first);
  }
  for (const std::string& id : missing) remove_timed_out(group, id, "rebalance_timeout");

  if (!group.elect_joined_leader() && !group.members().empty()) {
    // Only static members, none of them back: their sessions decide, or the first one that comes back.
    // (Kafka looks again after each rebalance timeout, which a client may have set to zero.)
    return;
  }
  group.next_generation(now_ms());
  if (group.is(GroupState::kEmpty)) {
    log_completion(group);
    records_.clear();
    add_group_metadata(records_, group);
    writer_.write(records_, coordinator::Replay::kNo, nullptr);
    records_.clear();
    return;
  }
  answer_joins(group);
}

void ClassicGroups::answer_joins(Entry& group) {
  auto members = group.join_members();
  const ClassicMember* leader = group.member(group.leader().value());
  int32_t rebalance_timeout_ms = 0;
  for (const auto& [id, member] : group.members()) {
    JoinGroupResponse response;
    response.member_id = id;
    response.generation_id = group.generation();
    response.protocol_type = group.protocol_type();
    response.protocol_name = group.protocol_name();
    response.leader = group.leader().value();
    if (member.get() == leader) response.members = members;
    group.answer_join(*member, response);
    start_session(*member);
    member->is_new = false;
    group.set_owes_sync(*member, true);
    rebalance_timeout_ms = std::max(rebalance_timeout_ms, member->rebalance_timeout_ms);
  }
  group.sync_generation = group.generation();
  start_timer(group.sync_timer, rebalance_timeout_ms);
}

void ClassicGroups::sync_due(Entry& group) {
  if (group.sync_generation != group.generation()) return;
  bool after_join = group.is(GroupState::kCompletingRebalance) || group.is(GroupState::kStable);
  if (!after_join || group.owing_sync() == 0) return;
  std::vector<std::string> missing;
  for (const auto& [id, member] : group.members()) {
    if (member->owes_sync) missing.push_back(id);
  }
  for (const std::string& id : missing) remove_timed_out(group, id, "sync_timeout");
  prepare_rebalance(group, {.reason = "sync_timeout"});
}

void ClassicGroups::session_expired(std::string group_id, std::string member_id) {
  Entry* found = entry(group_id);
  if (found == nullptr) return;
  ClassicGroup& group = *found;
  if (group.is_pending(member_id)) {
    group.remove(member_id);
    if (group.is(GroupState::kPreparingRebalance) && group.all_joined()) {
      complete_join(*found);
    } else if (group.was_never_joined() && group.pending_count() == 0) {
      owner_.group_unused(group);
    }
    return;
  }
  ClassicMember* member = group.member(member_id);
  if (member == nullptr || member->heartbeat_satisfied()) return;
  remove_timed_out(group, member_id, "session_timeout");
  member_gone(*found, {.reason = "session_timeout", .member_id = member_id});
}

void ClassicGroups::member_gone(Entry& group, const RebalanceCause& cause) {
  if (group.is(GroupState::kStable) || group.is(GroupState::kCompletingRebalance)) {
    prepare_or_complete(group, cause);
  } else if (group.is(GroupState::kPreparingRebalance) && group.all_joined()) {
    complete_join(group);
  }
}

}  // namespace pelton::broker::group
