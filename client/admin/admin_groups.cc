// The admin client's operations on consumer groups.
#include <algorithm>
#include <span>
#include <string_view>
#include <utility>

#include "client/admin/admin_core.h"
#include "client/call/queries.h"
#include "client/config/errors.h"
#include "pelton/admin.h"
#include "proto/messages/consumer_group_describe.h"
#include "proto/messages/consumer_protocol.h"
#include "proto/messages/describe_groups.h"
#include "proto/messages/error_code.h"
#include "proto/messages/list_groups.h"
#include "proto/wire/arena.h"
#include "proto/wire/wire.h"

namespace pelton::client {
namespace {

// Each partition gets a copy of its topic's name, so this limit keeps a response from multiplying its size.
constexpr size_t kMaxTopicNameBytes = 249;

void add_assigned(std::vector<TopicPartition>& assignment, std::string_view topic, std::span<const int32_t> indexes) {
  if (topic.size() > kMaxTopicNameBytes) return;
  for (int32_t index : indexes) assignment.push_back({std::string(topic), index});
}

// Group members write these bytes themselves, so an assignment that does not decode is reported as empty.
std::vector<TopicPartition> decode_assignment(Bytes bytes) {
  using Assignment = proto::ConsumerProtocolAssignment;
  proto::Arena arena(proto::Arena::limit_for(bytes.size()));
  proto::WireReader in(bytes, arena);
  int16_t version = in.read_i16();
  if (!in.ok() || version < 0) return {};
  Assignment decoded;
  decoded.decode(in, std::min(version, Assignment::kMaxVersion));
  if (!in.ok()) return {};
  std::vector<TopicPartition> result;
  for (const auto& topic : decoded.assigned_partitions) add_assigned(result, topic.topic, topic.partitions);
  return result;
}

template <class Member>
GroupMember& add_member(GroupDescription& group, const Member& member) {
  return group.members.emplace_back(std::string(member.member_id), std::string(member.client_id),
                                    std::string(member.client_host));
}

Error group_not_found(const std::string& id) {
  return detail::broker_error(proto::wire(proto::ErrorCode::kGroupIdNotFound), "group " + id);
}

// Describes a group that uses the protocol of KIP-848.
void describe_consumer_group(detail::Call& call, GroupDescription& result) {
  using Request = proto::ConsumerGroupDescribeRequest;
  auto write = [&](int16_t, auto send) {
    std::string_view id = result.id;
    send(Request{.group_ids = {&id, 1}});
  };
  auto read = [&](const proto::ConsumerGroupDescribeResponse& reply, int16_t) {
    if (reply.groups.size() != 1) return call.fail(detail::incomplete_response("ConsumerGroupDescribe"));
    const auto& group = reply.groups[0];
    if (group.error_code != 0) {
      return call.fail(detail::broker_error(group.error_code, "group " + result.id, group.error_message.value_or("")));
    }
    result.state = group.group_state;
    for (const auto& member : group.members) {
      GroupMember& added = add_member(result, member);
      for (const auto& topic : member.assignment.topic_partitions) {
        add_assigned(added.assignment, topic.topic_name, topic.partitions);
      }
    }
  };
  call.request<Request, proto::ConsumerGroupDescribeResponse>(result.coordinator, Request::kMaxVersion, write, read);
}

void describe_any_group(detail::Call& call, GroupDescription& result) {
  using Request = proto::DescribeGroupsRequest;
  auto write = [&](int16_t, auto send) {
    std::string_view id = result.id;
    send(Request{.groups = {&id, 1}});
  };
  auto read = [&](const proto::DescribeGroupsResponse& reply, int16_t) {
    if (reply.groups.size() != 1) return call.fail(detail::incomplete_response("DescribeGroups"));
    const auto& group = reply.groups[0];
    // Before version 6, a group that is not a classic group is reported as dead.
    if (group.error_code == proto::wire(proto::ErrorCode::kGroupIdNotFound) ||
        (group.error_code == 0 && group.group_state == "Dead")) {
      return describe_consumer_group(call, result);
    }
    if (group.error_code != 0) {
      return call.fail(detail::broker_error(group.error_code, "group " + result.id, group.error_message.value_or("")));
    }
    result.state = group.group_state;
    for (const auto& member : group.members) {
      GroupMember& added = add_member(result, member);
      if (group.protocol_type == "consumer") added.assignment = decode_assignment(member.member_assignment);
    }
  };
  call.request<Request, proto::DescribeGroupsResponse>(result.coordinator, Request::kMaxVersion, write, read);
}

}  // namespace

Expected<std::vector<GroupListing>> Admin::list_groups() {
  using Request = proto::ListGroupsRequest;
  using Groups = std::vector<GroupListing>;
  auto groups = core_->query<Groups>([](detail::Call& call, Groups& result) {
    auto write = [](int16_t, auto send) { send(Request{}); };
    auto read = [&](const proto::ListGroupsResponse& reply, int16_t) {
      if (reply.error_code != 0) return call.fail(detail::broker_error(reply.error_code, "listing groups"));
      for (const auto& group : reply.groups) {
        result.push_back({std::string(group.group_id), std::string(group.group_state), std::string(group.group_type)});
      }
    };
    detail::query_metadata(call, std::vector<std::string>{}, false, [&call, write, read](const auto& metadata) {
      for (const auto& broker : metadata.brokers) {
        call.request<Request, proto::ListGroupsResponse>(broker.node_id.value, Request::kMaxVersion, write, read);
      }
    });
  });
  if (!groups) return groups;
  // Two brokers report a group while its coordinator moves.
  std::ranges::sort(*groups, {}, &GroupListing::id);
  groups->erase(std::ranges::unique(*groups, {}, &GroupListing::id).begin(), groups->end());
  return groups;
}

Expected<GroupDescription> Admin::describe_group(const std::string& id) {
  if (Error error = detail::check_name("group id", id)) return error;
  auto group = core_->query<GroupDescription>([&](detail::Call& call, GroupDescription& result) {
    result.id = id;
    detail::with_coordinator(call, id, [&](int32_t broker) {
      result.coordinator = broker;
      describe_any_group(call, result);
    });
  });
  // A broker without ConsumerGroupDescribe has only classic groups.
  if (group.error().code() == ErrorCode::kUnsupportedVersion) return group_not_found(id);
  return group;
}

Expected<std::map<TopicPartition, CommittedOffset>> Admin::group_offsets(const std::string& id) {
  if (Error error = detail::check_name("group id", id)) return error;
  return core_->query<detail::CommitMap>(
      [&](detail::Call& call, detail::CommitMap& result) { detail::query_committed(call, id, nullptr, result); });
}

Error Admin::alter_group_offsets(const std::string& id, const std::map<TopicPartition, CommittedOffset>& offsets) {
  if (Error error = detail::check_name("group id", id)) return error;
  for (const auto& [partition, commit] : offsets) {
    if (Error error = detail::check_partition(partition)) return error;
    if (commit.offset < 0 || commit.metadata.size() > INT16_MAX) {
      return {ErrorCode::kInvalidArgument,
              "the offset of " + detail::partition_name(partition) + " is negative, or its metadata is too long"};
    }
  }
  if (offsets.empty()) return {};
  Error error = core_->change([&](detail::Call& call) { detail::commit_offsets(call, id, offsets, {}); });
  // A group with members rejects a commit from a client that is not one of them.
  if (error.code() != ErrorCode::kUnknownMemberId) return error;
  return {ErrorCode::kNonEmptyGroup, "group " + id + " has active members: " + error.message()};
}

}  // namespace pelton::client
