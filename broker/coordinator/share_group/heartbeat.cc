// ShareGroupHeartbeat: a member joins, leaves, or stays alive and receives its next assignment.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "broker/coordinator/runtime/java_string.h"
#include "broker/coordinator/share_group/share_groups.h"
#include "broker/core/metadata/group_settings.h"
#include "proto/messages/share_group_heartbeat.h"

namespace pelton::broker::share_group {
namespace {

using modern::is_blank;
using modern::kJoinEpoch;
using modern::kLeaveEpoch;
using modern::records_too_large;
using proto::ErrorCode;

// A member that waits for its first partitions is asked to send heartbeats at this interval.
constexpr int32_t kShortHeartbeatMs = 100;

// Returns the member's new metadata, or no value if the request leaves it unchanged. `member` may be null.
std::optional<MemberMetadata> changed_metadata(const Member* member, const proto::ShareGroupHeartbeatRequest& request,
                                               const Client& client) {
  MemberMetadata metadata;
  if (member != nullptr) {
    const MemberMetadata& stored = member->metadata;
    if (!request.subscribed_topic_names && (!request.rack_id || request.rack_id == stored.rack_id) &&
        client.id == stored.client_id && client.host == stored.client_host)
      return std::nullopt;
    metadata = stored;
  }
  if (request.rack_id) metadata.rack_id = *request.rack_id;
  if (request.subscribed_topic_names) metadata.topic_names = modern::sorted_names(*request.subscribed_topic_names);
  metadata.client_id = client.id;
  metadata.client_host = client.host;
  if (member != nullptr && metadata == member->metadata) return std::nullopt;
  return metadata;
}

}  // namespace

Status validate_heartbeat(const proto::ShareGroupHeartbeatRequest& request) {
  constexpr size_t kMaxMemberIdLength = 36;
  auto invalid = [](const char* message) { return Status{ErrorCode::kInvalidRequest, message}; };
  if (is_blank(request.member_id)) return invalid("MemberId can't be empty.");
  if (utf16_length(request.member_id) > kMaxMemberIdLength) return invalid("MemberId is longer than 36 characters.");
  if (is_blank(request.group_id)) return invalid("GroupId can't be empty.");
  if (is_blank(request.rack_id)) return invalid("RackId can't be empty.");
  if (request.member_epoch < kLeaveEpoch) return invalid("MemberEpoch is invalid.");
  const auto& topics = request.subscribed_topic_names;
  if (request.member_epoch == kJoinEpoch && (!topics || topics->empty()))
    return invalid("SubscribedTopicNames must be set in first request.");
  return {};
}

HeartbeatResult ShareGroups::heartbeat(const Request& request, const Client& client) {
  Group* group = find(request.group_id);
  if (Status status = check_sender(group, request); !status.ok()) return {std::move(status)};
  Member* member = group != nullptr ? group->find(request.member_id) : nullptr;
  const ErrorCode refusal = writer_.write_error();
  if (request.member_epoch == kLeaveEpoch) {
    if (refusal == ErrorCode::kNone) remove_member(*member, "member_left");
    return {.status = {.error = refusal}, .member_epoch = kLeaveEpoch};
  }

  const ShareSettings settings = share_settings(catalog(), request.group_id);
  if (member != nullptr) start_timeout(*member, modern::Timeout::kSession, settings.session_timeout_ms);
  const std::optional<MemberMetadata> metadata = changed_metadata(member, request, client);
  // A client sends its subscription when it joins, and after an error, when it may have missed an assignment.
  bool send_assignment = request.subscribed_topic_names.has_value();
  if (refusal != ErrorCode::kNone) {
    // A heartbeat that needs no record succeeds.
    if (metadata || member->current.epoch != group->target_epoch()) return {{.error = refusal}};
  } else {
    const int32_t epoch_before = group != nullptr ? group->epoch() : Group::kInitialEpoch;
    if (metadata) {
      if (Status status = update_member(group, request, *metadata); !status.ok()) return {std::move(status)};
      group = find(request.group_id);
      member = group->find(request.member_id);
      start_timeout(*member, modern::Timeout::kSession, settings.session_timeout_ms);
    }
    refresh_epoch(*group, group->epoch() != epoch_before);
    initialize_partitions(*group, settings);
    update_target(*group, settings);
    send_assignment = reconcile(*member, group->epoch() != epoch_before) || send_assignment;
  }
  if (member->current.epoch <= kJoinEpoch) return {records_too_large()};
  HeartbeatResult result{.member_epoch = member->current.epoch,
                         .heartbeat_interval_ms = next_heartbeat_ms(*member, settings)};
  if (send_assignment) result.assignment = member->current.assigned;
  return result;
}

Status ShareGroups::check_sender(const Group* group, const Request& request) const {
  const int32_t epoch = request.member_epoch;
  if (group == nullptr) {
    if (groups_.find(request.group_id) != nullptr || epoch == kLeaveEpoch) return group_not_found(request.group_id);
    if (epoch == kJoinEpoch) return {};
    return {ErrorCode::kGroupIdNotFound, fmt::format("Share group {:.256} not found.", request.group_id)};
  }
  if (const Member* member = group->find(request.member_id)) {
    // The previous epoch is accepted because the response with the new epoch may have been lost.
    if (epoch <= kJoinEpoch || epoch == member->current.epoch || epoch == member->current.previous_epoch) return {};
    return {ErrorCode::kFencedMemberEpoch,
            fmt::format("The member has epoch {}, but the coordinator expects {}. The member must rejoin.", epoch,
                        member->current.epoch)};
  }
  if (epoch != kJoinEpoch) {
    return {ErrorCode::kUnknownMemberId,
            fmt::format("Member {} is not a member of group {:.256}.", request.member_id, request.group_id)};
  }
  if (Status status = check_size(*group, request.member_id, std::nullopt); !status.ok()) return status;
  if (auto change = changes_.find(group->id()); change != changes_.end() && change->second.excludes_members)
    return {ErrorCode::kCoordinatorLoadInProgress, "The offsets of the group are being altered or deleted."};
  return {};
}

// A new subscription is written in one batch with the epoch that it causes, so no crash leaves a member that the next
// target would not account for.
Status ShareGroups::update_member(const Group* group, const Request& request, const MemberMetadata& metadata) {
  const Member* member = group != nullptr ? group->find(request.member_id) : nullptr;
  // A subscription is stored in the member and, if no other member has it, once more in the group.
  const size_t old_bytes = member != nullptr ? member->metadata.memory_bytes() : 0;
  size_t growth = 2 * (std::max(metadata.memory_bytes(), old_bytes) - old_bytes);
  if (member == nullptr) growth += sizeof(Member);
  if (group == nullptr) growth += sizeof(Group) + 2 * request.group_id.size();
  for (const std::string& name : metadata.topic_names) {
    if (group != nullptr && group->subscribed_to(name)) continue;
    growth += Group::kTopicBytes + 2 * name.size();
    if (const TopicInfo* topic = catalog().find(name)) growth += topic->partitions.size() * Group::kPartitionBytes;
  }
  if (!memory_.admits(growth, groups_.is_new(request.group_id))) return modern::out_of_group_memory();

  RecordBuffer records;
  add_member_metadata(records, request.group_id, request.member_id, metadata);
  const bool resubscribes = member == nullptr || member->metadata.topic_names != metadata.topic_names;
  const int32_t epoch = group != nullptr ? group->next_epoch() : Group::kInitialEpoch + 1;
  if (resubscribes) add_group_epoch(records, request.group_id, epoch, group != nullptr ? group->metadata_hash() : 0);
  if (!write(records)) return records_too_large();
  if (resubscribes) {
    const std::string_view reason = member == nullptr ? "member_joined" : "metadata_changed";
    note_rebalance(*find(request.group_id), epoch,
                   {reason, request.member_id, metadata.client_id, metadata.client_host});
  }
  return {};
}

void ShareGroups::remove_member(Member& member, std::string_view reason) {
  Group& group = member.group;
  const int32_t epoch = group.next_epoch();
  RecordBuffer records;
  add_group_epoch(records, group.id(), epoch, group.metadata_hash());
  write_removal(records, member, epoch, reason);
  refresh_epoch(group, true);
}

bool ShareGroups::reconcile(Member& member, bool drop_unsubscribed) {
  const Group& group = member.group;
  const CurrentAssignment& current = member.current;
  const bool advances = current.epoch != group.target_epoch();
  if (!advances && !drop_unsubscribed) return false;
  CurrentAssignment next{group.target_epoch(), advances ? current.epoch : current.previous_epoch};
  // The target may be older than the member's subscription and the catalog.
  if (assignor::SharedAssignment target = group.target_of(member.id)) {
    for (const assignor::TopicAssignment& topic : *target) {
      const TopicInfo* info = catalog().find(topic.topic_id);
      if (info != nullptr && std::ranges::binary_search(member.metadata.topic_names, info->name))
        next.assigned.push_back(topic);
    }
  }
  const bool changes = next.assigned != current.assigned;
  if (!advances && !changes) return false;
  RecordBuffer records;
  add_current_assignment(records, group.id(), member.id, next);
  return write(records) && changes;
}

// A member without partitions returns as soon as the next target can exist, instead of after a whole interval.
int32_t ShareGroups::next_heartbeat_ms(const Member& member, const ShareSettings& settings) const {
  const Group& group = member.group;
  if (!member.current.assigned.empty()) return settings.heartbeat_interval_ms;
  int64_t wait_ms = settings.heartbeat_interval_ms;
  if (awaits_state(group) || group.transient.assigning) {
    wait_ms = kShortHeartbeatMs;
  } else if (const int64_t left_ms = interval_left_ms(group, settings);
             left_ms > 0 && group.target_epoch() < group.epoch()) {
    wait_ms = std::max<int64_t>(left_ms, kShortHeartbeatMs);
  }
  return static_cast<int32_t>(std::min<int64_t>(wait_ms, settings.heartbeat_interval_ms));
}

}  // namespace pelton::broker::share_group
