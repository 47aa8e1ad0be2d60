// ConsumerGroupHeartbeat: a member joins, leaves, or reports its state and receives its next assignment.
#include <fmt/format.h>

#include <algorithm>

#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/consumer/group_settings.h"

namespace pelton::broker::consumer_group {
namespace {

using proto::ErrorCode;
using HeartbeatRequest = proto::ConsumerGroupHeartbeatRequest;

// The previous epoch is accepted if the response with the new epoch was lost, which the reported partitions show.
Status check_epoch(const Member& member, const HeartbeatRequest& request) {
  const CurrentAssignment& current = member.current;
  if (request.member_epoch == current.epoch) return {};
  if (request.member_epoch < current.epoch && request.member_epoch == current.previous_epoch &&
      reports_only(request.topic_partitions, current.assigned))
    return {};
  return {ErrorCode::kFencedMemberEpoch,
          fmt::format("The member has epoch {}, but the coordinator expects {}. The member must release its partitions "
                      "and rejoin.",
                      request.member_epoch, current.epoch)};
}

// Compiles only an expression that is new to the group. `group` may be null.
Status check_regex(const Group* group, const HeartbeatRequest& request) {
  std::string_view regex = request.subscribed_topic_regex.value_or("");
  if (regex.empty() || (group != nullptr && group->subscribed_regexes().contains(regex))) return {};
  std::optional<std::string> error = regex_error(regex);
  if (!error) return {};
  return {ErrorCode::kInvalidRegularExpression,
          fmt::format("SubscribedTopicRegex `{:.256}` is not a valid regular expression: {:.256}.", regex, *error)};
}

// A field that the request omits is unchanged. This check keeps a steady heartbeat from copying the metadata.
bool may_change(const MemberMetadata& metadata, const HeartbeatRequest& request, const Client& client) {
  auto differs = [](const std::optional<std::string_view>& sent, const auto& stored) {
    return sent && *sent != stored;
  };
  return request.subscribed_topic_names || differs(request.subscribed_topic_regex, metadata.regex) ||
         differs(request.instance_id, metadata.instance_id) || differs(request.rack_id, metadata.rack_id) ||
         differs(request.server_assignor, metadata.server_assignor) ||
         (request.rebalance_timeout_ms != -1 && request.rebalance_timeout_ms != metadata.rebalance_timeout_ms) ||
         client.id != metadata.client_id || client.host != metadata.client_host || metadata.classic;
}

MemberMetadata updated_metadata(MemberMetadata metadata, const HeartbeatRequest& request, const Client& client) {
  if (request.instance_id) metadata.instance_id = *request.instance_id;
  if (request.rack_id) metadata.rack_id = *request.rack_id;
  if (request.rebalance_timeout_ms != -1) metadata.rebalance_timeout_ms = request.rebalance_timeout_ms;
  if (request.server_assignor) metadata.server_assignor = *request.server_assignor;
  if (request.subscribed_topic_names) metadata.topic_names = sorted_names(*request.subscribed_topic_names);
  if (request.subscribed_topic_regex) metadata.regex = *request.subscribed_topic_regex;
  metadata.client_id = client.id;
  metadata.client_host = client.host;
  metadata.classic.reset();
  return metadata;
}

// A client sends all fields after an error or a timeout, when it may have missed an assignment.
bool is_full_request(const HeartbeatRequest& request) {
  return request.rebalance_timeout_ms != -1 && (request.subscribed_topic_names || request.subscribed_topic_regex) &&
         request.topic_partitions;
}

}  // namespace

HeartbeatResult ConsumerGroups::heartbeat(const Request& request, const Client& client) {
  HeartbeatResult result{.member_id = std::string(request.member_id), .member_epoch = request.member_epoch};
  if (ErrorCode refusal = writer_.write_error(); refusal != ErrorCode::kNone) {
    result.status = keep_alive(request, client, refusal);
    if (!result.status.ok()) return result;
    const CurrentAssignment& current = find(request.group_id)->find(request.member_id)->current;
    result.member_epoch = current.epoch;
    result.heartbeat_interval_ms = settings_of(catalog(), request.group_id).heartbeat_interval_ms;
    if (is_full_request(request)) result.assignment = current.assigned;
    return result;
  }
  if (request.member_epoch < 0) {
    result.status = leave(request);
    return result;
  }
  if (result.member_id.empty())
    result.member_id = Uuid::from_random(environment_.random(), environment_.random()).to_string();
  bool subscription_changed = false;
  result.status = request.member_epoch == kJoinEpoch ? join(request, result.member_id, client, subscription_changed)
                                                     : refresh(request, client, subscription_changed);
  if (!result.status.ok()) return result;

  Group& group = *find(request.group_id);
  Member& member = *group.find(result.member_id);
  restart_session(member);
  resolve_regexes(group, client);
  update_target(group);
  bool send_assignment = is_full_request(request);
  if (subscription_changed || !is_reconciled(member)) {
    OwnedTopics before = member.current.assigned;
    result.status = reconcile(member, request.topic_partitions, subscription_changed);
    send_assignment = send_assignment || before != member.current.assigned;
  }
  result.member_epoch = member.current.epoch;
  result.heartbeat_interval_ms = settings_of(catalog(), group.id()).heartbeat_interval_ms;
  if (send_assignment) result.assignment = member.current.assigned;
  return result;
}

Status ConsumerGroups::keep_alive(const Request& request, const Client& client, ErrorCode refusal) {
  if (request.member_epoch <= kJoinEpoch) return {.error = refusal};
  auto found = find_sender(request);
  if (!found) return found.error();
  Member& member = **found;
  if (Status status = check_epoch(member, request); !status.ok()) return status;
  restart_session(member);
  bool changes = may_change(member.metadata, request, client) &&
                 updated_metadata(member.metadata, request, client) != member.metadata;
  bool advances = !is_reconciled(member) && next_assignment(member, catalog(), request.topic_partitions, false);
  return {.error = changes || advances ? refusal : ErrorCode::kNone};
}

Status ConsumerGroups::join(const Request& request, std::string_view member_id, const Client& client,
                            bool& subscription_changed) {
  group::Group* existing = groups_.find(request.group_id);
  Group* group = group::group_cast<Group>(existing);
  if (Status status = check_regex(group, request); !status.ok()) return status;
  bool was_classic = existing != nullptr && existing->type() == group::GroupType::kClassic;
  if (existing != nullptr && group == nullptr && !was_classic) return group_not_found(request.group_id);
  if (was_classic) {
    if (Status status = host_.upgrade(request.group_id); !status.ok()) return status;
    group = find(request.group_id);
  }
  if (group == nullptr) {
    // The replay of the member's records creates the group. This object only provides the initial state.
    Group initial(std::string(request.group_id), *this, memory_);
    Status status = apply_request(initial, member_id, nullptr, request, client, subscription_changed);
    if (status.ok()) {
      find(request.group_id)->transient.hash_is_stale = false;
    } else if (was_classic) {
      // The offsets of the deleted classic group need a group, so that they can expire and be deleted.
      RecordBuffer records;
      add_group_epoch(records, request.group_id, Group::kInitialEpoch, 0);
      write(records);
    }
    return status;
  }

  if (Status status = check_size(*group, member_id, request.instance_id); !status.ok()) return status;
  Member* replaced = request.instance_id ? group->find_static(*request.instance_id) : nullptr;
  if (replaced != nullptr && !replaced->is_classic() && replaced->current.epoch != kStaticLeaveEpoch) {
    // The owner of the instance id joins again after it was fenced or missed the response to its first request.
    if (replaced->id == member_id)
      return apply_request(*group, member_id, nullptr, request, client, subscription_changed);
    return {ErrorCode::kUnreleasedInstanceId,
            fmt::format("Instance id {:.256} is owned by member {:.256}.", *request.instance_id, replaced->id)};
  }
  return apply_request(*group, member_id, replaced, request, client, subscription_changed);
}

Status ConsumerGroups::refresh(const Request& request, const Client& client, bool& subscription_changed) {
  Group* group = find(request.group_id);
  if (group == nullptr) return group_not_found(request.group_id);
  if (Status status = check_size(*group, request.member_id, request.instance_id); !status.ok()) return status;
  auto member = find_sender(request);
  if (!member) return member.error();
  if (Status status = check_epoch(**member, request); !status.ok()) return status;
  if (!may_change((*member)->metadata, request, client)) {
    refresh_hash(*group);
    return {};
  }
  if (Status status = check_regex(group, request); !status.ok()) return status;
  return apply_request(*group, request.member_id, nullptr, request, client, subscription_changed);
}

Status ConsumerGroups::apply_request(Group& group, std::string_view member_id, Member* replaced, const Request& request,
                                     const Client& client, bool& subscription_changed) {
  const Member* old = replaced != nullptr ? replaced : group.find(member_id);
  MemberMetadata metadata = updated_metadata(old != nullptr ? old->metadata : MemberMetadata{}, request, client);
  subscription_changed =
      old == nullptr || metadata.topic_names != old->metadata.topic_names || metadata.regex != old->metadata.regex;
  return update_member(group, member_id, metadata, replaced);
}

Status ConsumerGroups::leave(const Request& request) {
  auto found = find_sender(request);
  if (!found) return found.error();
  Member& member = **found;
  if (request.member_epoch == kLeaveEpoch) {
    remove_member(member, "member_left");
    return {};
  }
  // The member's session keeps running. Its replacement starts at epoch 0, so the assignment epochs become 0 too.
  CurrentAssignment current = member.current;
  current.epoch = kStaticLeaveEpoch;
  current.revoking.clear();
  for (OwnedTopic& topic : current.assigned) std::ranges::fill(topic.epochs, 0);
  return store_assignment(member, current);
}

}  // namespace pelton::broker::consumer_group
