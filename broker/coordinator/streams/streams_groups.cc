// The collection of streams groups, the timers of their members, and their index by topic.
#include "broker/coordinator/streams/streams_groups.h"

#include <fmt/format.h>

#include <algorithm>
#include <limits>

#include "broker/coordinator/streams/sticky_assignor.h"
#include "reactor/base/duration.h"

namespace pelton::broker::streams_group {

StreamsGroups::StreamsGroups(const group::TopicDirectory& directory, coordinator::Environment& environment,
                             coordinator::RecordWriter& writer, MemoryGauge& memory, group::GroupMap& groups)
    : directory_(directory), environment_(environment), writer_(writer), memory_(memory), groups_(groups) {}

Status StreamsGroups::group_not_found(std::string_view group_id) const {
  const std::string_view problem = groups_.find(group_id) != nullptr ? "is not a streams group" : "not found";
  return {proto::ErrorCode::kGroupIdNotFound, fmt::format("Group {:.256} {}.", group_id, problem)};
}

void StreamsGroups::loaded() {
  for (Group* group : groups_.all<Group>()) {
    const int32_t session_timeout_ms = streams_settings(catalog(), group->id()).session_timeout_ms;
    for (const auto& [id, member] : group->members()) {
      start_timeout(*member, Timeout::kSession, session_timeout_ms);
      if (member->current.state == MemberState::kUnrevokedTasks && member->current.epoch != kStaticLeaveEpoch)
        start_timeout(*member, Timeout::kRebalance, member->metadata.rebalance_timeout_ms);
      group->set_admitted_tasks(group->admitted_tasks() + (*group->target_of(id))[kActive].size());
      // The epoch is not stored. It must not repeat one that a member has received from the previous coordinator.
      if (member->metadata.endpoint)
        group->transient.endpoint_epoch =
            static_cast<int32_t>(environment_.random() % std::numeric_limits<int32_t>::max());
    }
  }
}

void StreamsGroups::topics_changed(const TopicChanges& changes) {
  groups_by_topic_.for_each_affected(changes, [](Group& group) { group.transient.hash_is_stale = true; });
}

void StreamsGroups::topology_changed(Group& group, const Topology& topology, bool added) {
  for (std::string_view topic : topology.required_topics()) groups_by_topic_.set(topic, group, added);
}

bool StreamsGroups::begin_topic_creation(std::string_view group_id) {
  Group* group = find(group_id);
  if (group == nullptr || environment_.now_ns() < group->transient.create_after_ns) return false;
  const int32_t interval_ms = streams_settings(catalog(), group_id).heartbeat_interval_ms;
  group->transient.create_after_ns = environment_.now_ns() + 2 * ns_of_ms(interval_ms);
  group->transient.creation_failure.clear();
  return true;
}

void StreamsGroups::topic_creation_failed(std::string_view group_id, std::string_view topic, std::string_view reason) {
  Group* group = find(group_id);
  if (group != nullptr && group->transient.creation_failure.empty())
    group->transient.creation_failure = fmt::format("{:.256} ({:.256})", topic, reason);
}

void StreamsGroups::start_timeout(Member& member, Timeout timeout, int32_t delay_ms) {
  environment_.timers().start(member.timer(timeout), environment_.now_ns() + ns_of_ms(std::max(delay_ms, 0)));
}

void StreamsGroups::timed_out(Member& member, Timeout timeout) {
  // A removal that cannot be committed would make the other members' heartbeats wait for it.
  constexpr int32_t kRetryMs = 1'000;
  if (writer_.write_error() != proto::ErrorCode::kNone) return start_timeout(member, timeout, kRetryMs);
  const std::string_view reason = timeout == Timeout::kSession ? "session_timeout" : "rebalance_timeout";
  group::log_member_timed_out(member.group.id(),
                              {reason, member.id, member.metadata.client_id, member.metadata.client_host});
  remove_member(member, reason);
}

void StreamsGroups::remove_member(Member& member, std::string_view reason) {
  Group& group = member.group;
  GroupMetadata metadata = group.metadata();
  metadata.epoch = consumer_group::next_epoch(metadata.epoch);
  note_rebalance(group, metadata.epoch, {reason, member.id, member.metadata.client_id, member.metadata.client_host});
  if (member.metadata.endpoint) group.endpoints_changed();
  // The epoch goes first, so that a crash between two batches still causes a rebalance.
  RecordBuffer records;
  add_group_metadata(records, group.id(), metadata);
  add_member_tombstones(records, group.id(), member.id);
  // An empty group needs no assignment, and its next member does not wait for the assignment interval.
  if (group.members().size() == 1) add_target_epoch(records, group.id(), metadata.epoch, 0);
  writer_.write_each(records);
  if (group.empty()) {
    group.transient.shutdown_requester.reset();
    group.set_admitted_tasks(0);
  }
  note_progress(group);
}

void StreamsGroups::note_rebalance(Group& group, int32_t epoch, const group::RebalanceCause& cause) {
  if (!group.transient.rebalance_began_ns) group.transient.rebalance_began_ns = environment_.now_ns();
  group::log_rebalance_started({group.id(), to_string(Group::kType), epoch}, cause);
}

void StreamsGroups::note_progress(Group& group) {
  std::optional<uint64_t>& began_ns = group.transient.rebalance_began_ns;
  if (!began_ns || (group.state() != GroupState::kStable && !group.empty())) return;
  group::log_rebalance_completed({group.id(), to_string(Group::kType), group.epoch(), group.members().size()},
                                 kAssignorName, environment_.now_ns() - *began_ns);
  began_ns.reset();
}

bool StreamsGroups::write(const RecordBuffer& records) {
  const uint64_t before = replayed_records_;
  coordinator::Continuation* no_continuation = nullptr;
  writer_.write(records, coordinator::Replay::kYes, no_continuation);
  return replayed_records_ != before;
}

}  // namespace pelton::broker::streams_group
