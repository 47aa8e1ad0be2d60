// StreamsGroupHeartbeat: a member joins, leaves, or reports its state and receives its next assignment.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "broker/coordinator/streams/streams_groups.h"
#include "reactor/base/duration.h"

namespace pelton::broker::streams_group {

using proto::ErrorCode;

// What the steps of one heartbeat have found.
struct StreamsGroups::Heartbeat {
  bool joins() const { return request.member_epoch == kJoinEpoch; }

  const HeartbeatRequest& request;
  const Client& client;
  const StreamsSettings& settings;
  // While it is set, no record can be written, and only a heartbeat that needs none succeeds.
  ErrorCode write_error;
  ReportedTasks owned;
  Group* group = nullptr;    // It is null until a new group has been written.
  Member* member = nullptr;  // It is null until a new member has been written.
  bool replaces = false;     // The sender replaces the static member `member`.
  std::shared_ptr<const Topology> topology;
  bool endpoint_changed = false;
};

namespace {

constexpr int16_t kMissingClientTagsFrom = 1;

// The previous epoch is accepted if the response with the new epoch was lost, which the reported tasks show.
Status check_epoch(const CurrentAssignment& current, int32_t epoch, const ReportedTasks& owned) {
  if (epoch == current.epoch) return {};
  if (epoch < current.epoch && epoch == current.previous_epoch && owned && contains_all(current.assigned, *owned))
    return {};
  return {ErrorCode::kFencedMemberEpoch,
          fmt::format("The streams group member has a {} member epoch ({}) than the one known by the group coordinator "
                      "({}). The member must abandon all its partitions and rejoin.",
                      epoch > current.epoch ? "greater" : "smaller", epoch, current.epoch)};
}

// If the last step has kept the member's epoch, only the tasks show that its response was lost. A client reports them
// again after every failed request.
bool has_missed_response(const CurrentAssignment& current, int32_t epoch, const ReportedTasks& owned) {
  if (epoch != current.epoch) return true;
  if (!owned || current.previous_epoch != current.epoch) return false;
  if (current.state == MemberState::kUnrevokedTasks) return overlap(current.revoking, *owned);
  return !contains_all(*owned, current.assigned);
}

// A member may still hold a task that has ceased to exist, if its source topic was replaced by a smaller one.
Status check_owned_tasks(const Tasks& owned, const Member* member, const ConfiguredTopology& configured) {
  for (Role role : kRoles) {
    for (const Task& task : owned[role].list()) {
      auto count = configured.task_counts.find(task.subtopology);
      if (count == configured.task_counts.end()) {
        return {ErrorCode::kInvalidRequest,
                fmt::format("Subtopology {} does not exist in the topology.", task.subtopology)};
      }
      if (task.partition >= 0 && task.partition < count->second) continue;
      if (member->current.assigned[role].contains(task) || member->current.revoking[role].contains(task)) continue;
      return {ErrorCode::kInvalidRequest,
              fmt::format("Task {} for subtopology {} is invalid. Number of tasks for this subtopology: {}",
                          task.partition, task.subtopology, count->second)};
    }
  }
  return {};
}

// A field that the request omits is unchanged, except that a member that joins without an endpoint has none.
MemberMetadata updated_metadata(MemberMetadata metadata, const HeartbeatRequest& request, const Client& client) {
  if (request.instance_id) metadata.instance_id = *request.instance_id;
  if (request.rack_id) metadata.rack_id = *request.rack_id;
  if (request.rebalance_timeout_ms != -1) metadata.rebalance_timeout_ms = request.rebalance_timeout_ms;
  if (request.topology != nullptr) metadata.topology_epoch = request.topology->epoch;
  if (request.process_id) metadata.process_id = *request.process_id;
  if (request.client_tags) metadata.client_tags = properties_of(*request.client_tags);
  if (request.member_epoch == kJoinEpoch) metadata.endpoint.reset();
  if (const auto* endpoint = request.user_endpoint) metadata.endpoint = {std::string(endpoint->host), endpoint->port};
  metadata.client_id = client.id;
  metadata.client_host = client.host;
  return metadata;
}

// A static member can restart with another client id, host or endpoint without causing a rebalance.
bool changes_target(const MemberMetadata& before, const MemberMetadata& after, bool is_static) {
  auto relevant = [](const MemberMetadata& of) {
    return std::tie(of.topology_epoch, of.rack_id, of.client_tags, of.process_id);
  };
  return is_static ? relevant(before) != relevant(after) : before != after;
}

// The keys and values are Apache Kafka's, so that a group does not rebalance when it moves between the brokers.
Properties assignment_configs(const StreamsSettings& settings) {
  Properties configs{{"num.standby.replicas", std::to_string(settings.standby_replicas)}};
  if (!settings.rack_aware_tags.empty())
    configs["rack.aware.assignment.tags"] = fmt::format("{}", fmt::join(settings.rack_aware_tags, ","));
  return configs;
}

std::optional<MemberStatus> stale_topology(const Member& member) {
  const int32_t epoch = member.group.topology()->epoch();
  if (member.metadata.topology_epoch >= epoch) return std::nullopt;
  return MemberStatus{StatusCode::kStaleTopology,
                      fmt::format("The member's topology epoch {} is behind the group's topology epoch {}.",
                                  member.metadata.topology_epoch, epoch)};
}

// Adds the statuses that follow those of the assignment.
void add_group_statuses(const Member& member, int16_t version, HeartbeatResult& result) {
  const Group::Transient& state = member.group.transient;
  if (const std::optional<MemberStatus>& problem = state.configured->problem) {
    MemberStatus& status = result.statuses.emplace_back(*problem);
    if (!state.configured->missing_topics.empty()) {
      result.incomplete_topology = state.configured;
      if (!state.creation_failure.empty())
        status.detail += fmt::format("; Creation failed: {}.", state.creation_failure);
    }
  }
  if (state.shutdown_requester) {
    result.statuses.push_back(
        {StatusCode::kShutdownApplication,
         fmt::format("Streams group member {:.256} encountered a fatal error and requested a shutdown for the entire "
                     "application.",
                     *state.shutdown_requester)});
  }
  std::vector<std::string_view> missing_tags;
  for (const std::string& tag : result.settings.rack_aware_tags) {
    if (!member.metadata.client_tags.contains(tag)) missing_tags.emplace_back(tag);
  }
  if (version < kMissingClientTagsFrom || missing_tags.empty()) return;
  result.statuses.push_back(
      {StatusCode::kMissingClientTags,
       fmt::format("Missing required client tags for rack-aware standby assignment: [{:.1024}]. Configure them via "
                   "'client.tag.<tagKey>' in your Streams config.",
                   fmt::format("{}", fmt::join(missing_tags, ", ")))});
}

void note_shutdown_request(Group& group, const HeartbeatRequest& request) {
  if (request.shutdown_application && !group.transient.shutdown_requester)
    group.transient.shutdown_requester = request.member_id;
}

}  // namespace

HeartbeatResult StreamsGroups::heartbeat(const HeartbeatRequest& request, const Client& client) {
  const ErrorCode write_error = writer_.write_error();
  if (write_error != ErrorCode::kNone && request.member_epoch <= kJoinEpoch) return {.status = {write_error}};
  if (request.member_epoch < 0) return {.status = leave(request), .member_epoch = request.member_epoch};

  HeartbeatResult result{.settings = streams_settings(catalog(), request.group_id)};
  Heartbeat beat{request, client, result.settings, write_error};
  if (request.active_tasks) {
    beat.owned = Tasks{TaskSet::of(*request.active_tasks), TaskSet::of(*request.standby_tasks),
                       TaskSet::of(*request.warmup_tasks)};
  }
  result.status = beat.joins() ? identify_joiner(beat) : identify_member(beat);
  if (!result.status.ok()) return result;
  if (!beat.joins()) start_timeout(*beat.member, Timeout::kSession, result.settings.session_timeout_ms);
  result.status = update_group(beat);
  if (!result.status.ok()) return result;
  if (beat.joins()) start_timeout(*beat.member, Timeout::kSession, result.settings.session_timeout_ms);
  store_task_offsets(*beat.member, request);
  note_shutdown_request(*beat.group, request);
  result.status = advance(beat, result);
  return result;
}

Status StreamsGroups::identify_joiner(Heartbeat& beat) const {
  const HeartbeatRequest& request = beat.request;
  group::Group* existing = groups_.find(request.group_id);
  Group* group = beat.group = group::group_cast<Group>(existing);
  if (existing != nullptr && group == nullptr && (existing->type() != group::GroupType::kClassic || !existing->empty()))
    return group_not_found(request.group_id);
  if (group != nullptr) {
    beat.member = group->find(request.member_id);
    Member* owner = request.instance_id ? group->find_static(*request.instance_id) : nullptr;
    if (Status status = check_size(*group, request.member_id, request.instance_id); !status.ok()) return status;
    beat.replaces = owner != nullptr && owner->current.epoch == kStaticLeaveEpoch;
    // The owner of an instance id may join again, after it was fenced or has missed the response to its first request.
    if (owner != nullptr && owner != beat.member && !beat.replaces) {
      return {ErrorCode::kUnreleasedInstanceId,
              fmt::format("Instance id {:.256} is owned by member {:.256}.", *request.instance_id, owner->id)};
    }
    if (owner != nullptr && beat.member != nullptr && owner != beat.member)
      return {ErrorCode::kInvalidRequest, "The member id and the instance id belong to different members."};
    if (beat.replaces) beat.member = owner;
    beat.topology = group->topology();
  }

  if (beat.topology && request.topology->epoch >= 0 && request.topology->epoch < beat.topology->epoch()) return {};
  auto sent = std::make_shared<const Topology>(*request.topology);
  if (!sent->defect().empty()) return {ErrorCode::kStreamsInvalidTopology, sent->defect()};
  if (!beat.topology) {
    beat.topology = std::move(sent);
  } else if (!sent->same_as(*beat.topology)) {
    return {ErrorCode::kInvalidRequest, "Topology updates are not supported yet."};
  }
  return {};
}

Status StreamsGroups::identify_member(Heartbeat& beat) const {
  const HeartbeatRequest& request = beat.request;
  beat.group = find(request.group_id);
  if (beat.group == nullptr && groups_.find(request.group_id) == nullptr)
    return {ErrorCode::kGroupIdNotFound, fmt::format("Streams group {:.256} not found.", request.group_id)};
  auto sender = find_sender(request);
  if (!sender) return sender.error();
  beat.member = *sender;
  beat.topology = beat.group->topology();
  if (!beat.topology) return {ErrorCode::kFencedMemberEpoch, "The group has no topology. The member must rejoin."};
  return check_epoch(beat.member->current, request.member_epoch, beat.owned);
}

std::shared_ptr<const ConfiguredTopology> StreamsGroups::configured_topology(const Heartbeat& beat) const {
  std::shared_ptr<const ConfiguredTopology> known = beat.group != nullptr ? beat.group->transient.configured : nullptr;
  if (known && !beat.group->transient.hash_is_stale) return known;
  const int64_t hash = hash_of(beat.topology->required_topics());
  return known && known->metadata_hash == hash ? known : configure(beat.topology, catalog(), hash);
}

Status StreamsGroups::update_group(Heartbeat& beat) {
  static const MemberMetadata kNewMember;
  static const GroupMetadata kNewGroup;
  std::shared_ptr<const ConfiguredTopology> configured = configured_topology(beat);
  if (!beat.joins() && beat.owned && configured->is_ready()) {
    if (Status status = check_owned_tasks(*beat.owned, beat.member, *configured); !status.ok()) return status;
  }
  const MemberMetadata& old_member = beat.member != nullptr ? beat.member->metadata : kNewMember;
  const MemberMetadata member = updated_metadata(old_member, beat.request, beat.client);
  beat.endpoint_changed = member.endpoint != old_member.endpoint;

  const GroupMetadata& old_group = beat.group != nullptr ? beat.group->metadata() : kNewGroup;
  GroupMetadata group = old_group;
  group.metadata_hash = configured->metadata_hash;
  group.validated_topology_epoch = configured->is_ready() ? beat.topology->epoch() : -1;
  group.assignment_configs = assignment_configs(beat.settings);
  if (group != old_group || changes_target(old_member, member, beat.request.instance_id.has_value()))
    group.epoch = modern::next_epoch(group.epoch);

  if (beat.write_error != ErrorCode::kNone) {
    if (member != old_member) return {beat.write_error};
  } else if (beat.replaces || member != old_member || group != old_group || !beat.group->topology()) {
    if (Status status = write_update(beat, member, group); !status.ok()) return status;
  }
  Group::Transient& state = beat.group->transient;
  if (state.configured != configured) {
    state.create_after_ns = 0;
    state.creation_failure.clear();
    // The group has decoded its own copy of a new topology, and only that copy is charged.
    const bool is_copy = configured->topology != beat.group->topology();
    state.configured = is_copy ? configure(beat.group->topology(), catalog(), configured->metadata_hash) : configured;
  }
  state.hash_is_stale = false;
  return {};
}

Status StreamsGroups::write_update(Heartbeat& beat, const MemberMetadata& member, const GroupMetadata& metadata) {
  const std::string_view group_id = beat.request.group_id;
  const std::string_view member_id = beat.request.member_id;
  const Member* old = beat.member;
  RecordBuffer records;
  size_t growth =
      member.memory_bytes() - std::min(member.memory_bytes(), old != nullptr ? old->metadata.memory_bytes() : 0);
  if (old == nullptr) growth += sizeof(Member) + member_id.size();
  if (beat.group == nullptr) {
    growth += sizeof(Group) + 2 * group_id.size();
    // An empty classic group gives way in the same batch, so its offsets always have a group.
    if (const group::Group* classic = groups_.find(group_id)) classic->add_tombstones(records);
  }
  if (beat.replaces) CommonRecords::add_member_tombstones(records, group_id, old->id);
  const bool member_changes = old == nullptr || member != old->metadata;
  if (member_changes || beat.replaces) add_member_metadata(records, group_id, member_id, member);
  if (beat.replaces) {
    CommonRecords::add_takeover(records, *old, member_id);
  } else if (old == nullptr) {
    // Apache Kafka never stores a member without this record.
    add_current_assignment(records, group_id, member_id, {});
  }
  if (beat.group == nullptr || !beat.group->topology()) {
    growth += beat.topology->memory_bytes();
    add_topology(records, group_id, *beat.topology);
  }
  const bool rebalances = beat.group == nullptr || metadata != beat.group->metadata();
  if (rebalances) add_group_metadata(records, group_id, metadata);

  const bool was_empty = beat.group == nullptr || beat.group->empty();
  const std::string_view reason = old == nullptr ? "member_joined"
                                  : member_changes || metadata.metadata_hash == beat.group->metadata().metadata_hash
                                      ? "metadata_changed"
                                      : "topics_changed";
  if (!memory_.admits(growth, groups_.is_new(group_id))) return modern::out_of_group_memory();
  if (!write(records)) return modern::records_too_large();
  beat.group = find(group_id);
  beat.member = beat.group->find(member_id);
  if (rebalances)
    note_rebalance(*beat.group, metadata.epoch, {reason, member_id, member.client_id, member.client_host});
  uint64_t& delay_until_ns = beat.group->transient.delay_until_ns;
  if (was_empty && delay_until_ns <= environment_.now_ns())
    delay_until_ns = environment_.now_ns() + ns_of_ms(beat.settings.initial_rebalance_delay_ms);
  return {};
}

// The offsets only improve the next assignment, so they are dropped if memory is short.
void StreamsGroups::store_task_offsets(Member& member, const HeartbeatRequest& request) {
  auto store = [&](const auto& reported, SharedOffsets& stored) {
    if (!reported) return;
    auto offsets = std::make_shared<std::vector<TaskOffset>>();
    for (const auto& [subtopology, partition, offset] : *reported) {
      if (member.group.topology()->by_id().contains(subtopology))
        offsets->push_back({std::string(subtopology), partition, offset});
    }
    const size_t bytes = memory_bytes(offsets);
    stored = memory_.admits(bytes - std::min(bytes, memory_bytes(stored))) ? offsets : nullptr;
    member.update_charge();
  };
  store(request.task_offsets, member.task_offsets);
  store(request.task_end_offsets, member.task_end_offsets);
}

Status StreamsGroups::advance(Heartbeat& beat, HeartbeatResult& result) {
  Group& group = *beat.group;
  Member& member = *beat.member;
  if (std::optional<MemberStatus> stale = stale_topology(member)) result.statuses.push_back(std::move(*stale));
  if (beat.write_error == ErrorCode::kNone) {
    const std::string_view delay = update_target(group, beat.settings);
    if (!delay.empty()) result.statuses.push_back({StatusCode::kAssignmentDelayed, std::string(delay)});
  }
  if (member.current.state == MemberState::kUnknown && beat.owned != Tasks{})
    return {ErrorCode::kFencedMemberEpoch, "The member is in an unknown state. It must release its tasks and rejoin."};

  const Tasks& assigned = member.current.assigned;
  bool sends_tasks = beat.joins() || has_missed_response(member.current, beat.request.member_epoch, beat.owned);
  Status status;
  if (std::optional<CurrentAssignment> next = next_assignment(member, beat.owned)) {
    const bool tasks_change = next->assigned != assigned;
    status = beat.write_error != ErrorCode::kNone ? Status{beat.write_error} : store_assignment(member, *next);
    sends_tasks = sends_tasks || tasks_change;
    if (status.ok() && tasks_change && member.metadata.endpoint) beat.endpoint_changed = true;
  }
  if (beat.endpoint_changed) group.endpoints_changed();
  if (!status.ok()) return status;

  result.member_epoch = member.current.epoch;
  if (sends_tasks) result.assignment = assigned;
  result.endpoint_epoch = group.transient.endpoint_epoch;
  if (beat.request.endpoint_information_epoch != result.endpoint_epoch) result.endpoints = group.endpoints();
  add_group_statuses(member, beat.client.version, result);
  return {};
}

Status StreamsGroups::leave(const HeartbeatRequest& request) {
  auto sender = find_sender(request);
  if (!sender) return sender.error();
  Member& member = **sender;
  note_shutdown_request(member.group, request);
  if (request.member_epoch == kLeaveEpoch) {
    remove_member(member, "member_left");
    return {};
  }
  // The member's session keeps running. Its replacement starts at epoch 0, so the assignment epochs become 0 too.
  CurrentAssignment current = member.current;
  current.epoch = kStaticLeaveEpoch;
  current.revoking = {};
  current.assigned[kActive].reset_epochs();
  return store_assignment(member, current);
}

}  // namespace pelton::broker::streams_group
