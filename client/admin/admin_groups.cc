// The admin client's operations on groups, except for the offsets of share groups.
#include <algorithm>
#include <map>
#include <span>
#include <string_view>
#include <utility>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "client/config/errors.h"
#include "pelton/admin.h"
#include "proto/messages/consumer_group_describe.h"
#include "proto/messages/consumer_protocol.h"
#include "proto/messages/delete_groups.h"
#include "proto/messages/describe_groups.h"
#include "proto/messages/error_code.h"
#include "proto/messages/list_groups.h"
#include "proto/messages/share_group_describe.h"
#include "proto/messages/streams_group_describe.h"
#include "proto/wire/arena.h"
#include "proto/wire/wire.h"

namespace pelton::client {
namespace {

void add_assigned(std::vector<TopicPartition>& assignment, std::string_view topic, std::span<const int32_t> indexes) {
  if (topic.size() > detail::kMaxTopicNameBytes) return;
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

template <class Group>
void add_members(GroupDescription& result, const Group& group) {
  for (const auto& member : group.members) {
    GroupMember& added = add_member(result, member);
    for (const auto& topic : member.assignment.topic_partitions) {
      add_assigned(added.assignment, topic.topic_name, topic.partitions);
    }
  }
}

// A task reads one partition of each source topic of its subtopology.
void add_members(GroupDescription& result, const proto::StreamsGroupDescribeResponse::DescribedGroup& group) {
  // The product of topics and tasks is not bounded by the size of the response.
  constexpr size_t kMaxTaskInputs = 1'000'000;
  std::map<std::string_view, std::vector<std::string_view>> sources;
  if (group.topology != nullptr && group.topology->subtopologies) {
    for (const auto& subtopology : *group.topology->subtopologies) {
      std::vector<std::string_view>& topics = sources[subtopology.subtopology_id];
      topics.assign(subtopology.source_topics.begin(), subtopology.source_topics.end());
      for (const auto& topic : subtopology.repartition_source_topics) topics.push_back(topic.name);
    }
  }
  size_t inputs = 0;
  for (const auto& member : group.members) {
    GroupMember& added = add_member(result, member);
    for (const auto& tasks : member.assignment.active_tasks) {
      for (std::string_view topic : sources[tasks.subtopology_id]) {
        inputs += std::max<size_t>(tasks.partitions.size(), 1);
        if (inputs > kMaxTaskInputs) break;
        add_assigned(added.assignment, topic, tasks.partitions);
      }
    }
  }
}

// Describes a consumer, share or streams group. Their requests and responses have the same shape.
template <class Request, class Reply>
void describe_modern_group(detail::Call& call, GroupDescription& result) {
  auto write = [&](int16_t, auto send) {
    std::string_view id = result.id;
    send(Request{.group_ids = {&id, 1}});
  };
  auto read = [&](const Reply& reply, int16_t) {
    if (Error error = detail::only_result_error(reply.groups, "group description", "group " + result.id)) {
      return call.fail(error);
    }
    result.state = reply.groups[0].group_state;
    add_members(result, reply.groups[0]);
  };
  call.request<Request, Reply>(result.coordinator, Request::kMaxVersion, write, read);
}

void describe_classic_group(detail::Call& call, GroupDescription& result) {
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
      return call.fail(group_not_found(result.id));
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
  using Describe = void (*)(detail::Call&, GroupDescription&);
  const std::pair<std::string_view, Describe> types[] = {
      {"classic", describe_classic_group},
      {"consumer", describe_modern_group<proto::ConsumerGroupDescribeRequest, proto::ConsumerGroupDescribeResponse>},
      {"share", describe_modern_group<proto::ShareGroupDescribeRequest, proto::ShareGroupDescribeResponse>},
      {"streams", describe_modern_group<proto::StreamsGroupDescribeRequest, proto::StreamsGroupDescribeResponse>},
  };
  for (const auto& type : types) {
    auto group = core_->query<GroupDescription>([&](detail::Call& call, GroupDescription& result) {
      result.id = id;
      result.type = type.first;
      detail::with_coordinator(call, id, [&](int32_t broker) {
        result.coordinator = broker;
        type.second(call, result);
      });
    });
    // A broker that lacks an API, or has its feature turned off, has no group of that type.
    ErrorCode code = group.error().code();
    if (code != ErrorCode::kGroupIdNotFound && code != ErrorCode::kUnsupportedVersion) return group;
  }
  return group_not_found(id);
}

Error Admin::delete_group(const std::string& id) {
  using Request = proto::DeleteGroupsRequest;
  if (Error error = detail::check_name("group id", id)) return error;
  return core_->change([&](detail::Call& call) {
    auto write = [&](int16_t, auto send) {
      std::string_view name = id;
      send(Request{.groups_names = {&name, 1}});
    };
    auto read = [&](const proto::DeleteGroupsResponse& reply, int16_t) {
      Error error = detail::only_result_error(reply.results, "DeleteGroups", "deleting group " + id);
      // An earlier attempt whose response was lost may be the reason why the group is gone.
      if (error && !(error.code() == ErrorCode::kGroupIdNotFound && call.outcome_unknown())) call.fail(error);
    };
    detail::with_coordinator(call, id, [&call, write, read](int32_t broker) {
      call.request<Request, proto::DeleteGroupsResponse>(broker, Request::kMaxVersion, write, read);
    });
  });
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
