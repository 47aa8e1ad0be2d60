// Rebalancing: waiting for the members to join, the next generation, and the timeouts.
#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "broker/coordinator/classic/classic_groups.h"
#include "broker/coordinator/classic/embedded_protocol.h"
#include "reactor/base/check.h"

namespace pelton::broker::group {

using proto::ErrorCode;
using proto::JoinGroupResponse;

namespace {

void remove_timed_out(ClassicGroup& group, const ClassicMember& member, std::string_view reason) {
  log_member_timed_out(group.id(), {reason, member.id(), member.client_id, member.client_host});
  group.remove(member.id());
}

// It is collected from the members before their group starts a generation.
struct GenerationDraft {
  std::optional<std::string> protocol;
  TopicCollector topics;
  std::vector<JoinGroupResponse::JoinGroupResponseMember> members;
};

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

void ClassicGroups::prepare_rebalance(Entry& group, const RebalanceCause& cause, ErrorCode sync_error) {
  log_rebalance_started({group.id(), "classic", group.generation()}, cause);
  const bool interrupts = group.is(GroupState::kCompletingRebalance);
  if (!interrupts) group.rebalance_began_ns = environment_.now_ns();
  environment_.timers().cancel(group.sync_timer);
  group.initial = group.is(GroupState::kEmpty);
  group.transition_to(GroupState::kPreparingRebalance, now_ms());
  if (!interrupts) return await_joins(group);
  auto reject = [this, &group, sync_error](ClassicMember& member) { settle_assignment(group, member, sync_error); };
  walk_members(group, reject, [this, &group] { await_joins(group); });
}

void ClassicGroups::await_joins(Entry& group) {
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
  } else if (group.awaiting_join() > 0 && std::exchange(group.join_timer_paused, false)) {
    start_timer(group.join_timer, group.rebalance_timeout_ms());
  }
}

// Earlier requests may have run since a timer has fired, so each timeout checks that it still applies.
void ClassicGroups::join_due(Entry& group) {
  if (!group.is(GroupState::kPreparingRebalance) || group.join_timer.active()) return;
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
  if (group.awaiting_join() == group.members().size()) return start_generation(group);
  auto remove_absent = [&group](ClassicMember& member) {
    if (!member.awaiting_join() && !member.is_static()) remove_timed_out(group, member, "rebalance_timeout");
  };
  walk_members(group, remove_absent, [this, &group] { start_generation(group); });
}

void ClassicGroups::start_generation(Entry& group) {
  // Only static members, none of them back: their sessions decide, or the first one that comes back.
  // (Kafka looks again after each rebalance timeout, which a client may have set to zero.)
  group.join_timer_paused = !group.elect_joined_leader() && !group.members().empty();
  if (group.join_timer_paused) return;

  auto draft = std::make_unique<GenerationDraft>();
  if (!group.members().empty()) draft->protocol = group.select_protocol();
  draft->members.reserve(group.members().size());
  auto add = [&next = *draft, has_topics = group.uses_consumer_protocol()](ClassicMember& member) {
    next.members.push_back(member.join_entry(*next.protocol));
    if (has_topics) next.topics.add(next.members.back().metadata);
  };
  walk_members(group, add, [this, &group, draft = std::move(draft)] {
    group.next_generation(std::move(draft->protocol), draft->topics.take(), now_ms());
    if (!group.is(GroupState::kEmpty)) return answer_joins(group, draft->members);
    log_completion(group);
    records_.clear();
    add_group_metadata(records_, group);
    writer_.write(records_, coordinator::Replay::kNo, nullptr);
    records_.clear();
  });
}

// The leader goes first, so that it computes the assignment while the other responses are sent.
void ClassicGroups::answer_joins(Entry& group, std::span<JoinGroupResponse::JoinGroupResponseMember> members) {
  ClassicMember& leader = *group.member(group.leader().value());
  JoinGroupResponse response = group.join_response(leader);
  response.members = members;
  group.answer_join(leader, response);
  auto respond = [this, &group](ClassicMember& member) {
    group.answer_join(member, group.join_response(member));
    start_session(member);
    member.is_new = false;
    group.set_owes_sync(member, true);
  };
  walk_members(group, respond, [this, &group] { start_timer(group.sync_timer, group.rebalance_timeout_ms()); });
}

void ClassicGroups::sync_due(Entry& group) {
  bool after_join = group.is(GroupState::kCompletingRebalance) || group.is(GroupState::kStable);
  if (!after_join || group.owing_sync() == 0 || group.sync_timer.active()) return;
  auto remove_absent = [&group](ClassicMember& member) {
    if (member.owes_sync) remove_timed_out(group, member, "sync_timeout");
  };
  walk_members(group, remove_absent, [this, &group] { prepare_rebalance(group, {.reason = "sync_timeout"}); });
}

void ClassicGroups::session_expired(std::string group_id, std::string member_id) {
  Entry* group = entry(group_id);
  if (group != nullptr) when_idle(*group, [this, group, id = std::move(member_id)] { session_due(*group, id); });
}

void ClassicGroups::session_due(Entry& group, const std::string& member_id) {
  if (group.is_pending(member_id)) {
    group.remove(member_id);
    if (group.is(GroupState::kPreparingRebalance) && group.all_joined()) {
      complete_join(group);
    } else if (group.was_never_joined() && group.pending_count() == 0) {
      owner_.group_unused(group);
    }
    return;
  }
  ClassicMember* member = group.member(member_id);
  if (member == nullptr || member->heartbeat_satisfied() || member->session.active()) return;
  remove_timed_out(group, *member, "session_timeout");
  member_gone(group, {.reason = "session_timeout", .member_id = member_id});
}

void ClassicGroups::member_gone(Entry& group, const RebalanceCause& cause) {
  if (group.is(GroupState::kStable) || group.is(GroupState::kCompletingRebalance)) {
    prepare_or_complete(group, cause);
  } else if (group.is(GroupState::kPreparingRebalance) && group.all_joined()) {
    complete_join(group);
  }
}

}  // namespace pelton::broker::group
