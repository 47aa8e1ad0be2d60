// StreamsGroupDescribe: describes the topology and the members of streams groups (KIP-1071).

#include "proto/messages/streams_group_describe.h"

#include <algorithm>
#include <span>
#include <string_view>

#include "broker/api/group/describe_walk.h"
#include "broker/api/services/handlers.h"
#include "broker/coordinator/streams/arena_copy.h"
#include "broker/coordinator/streams/sticky_assignor.h"
#include "broker/coordinator/streams/streams_groups.h"

namespace pelton::broker::streams_group_describe_api {
namespace {

using streams_group::copy_array;
using Described = proto::StreamsGroupDescribeResponse;

constexpr int8_t kDescriptionNotStored = 1;

Described::Assignment describe_tasks(const streams_group::Tasks& tasks, proto::Arena& arena) {
  auto ids = [&](streams_group::Role role) {
    return streams_group::copy_task_ids<Described::TaskIds>(arena, tasks[role]);
  };
  return {ids(streams_group::kActive), ids(streams_group::kStandby), ids(streams_group::kWarmup)};
}

std::span<Described::TaskOffset> describe_offsets(const streams_group::SharedOffsets& offsets, proto::Arena& arena) {
  if (!offsets) return {};
  return copy_array<Described::TaskOffset>(arena, *offsets, [&](const streams_group::TaskOffset& task) {
    return Described::TaskOffset{arena.copy(std::string_view(task.subtopology)), task.partition, task.offset};
  });
}

Described::Member copy_member(const streams_group::Member& member, proto::Arena& arena) {
  auto copy = [&](std::string_view text) { return arena.copy(text); };
  const streams_group::MemberMetadata& metadata = member.metadata;
  Described::Endpoint* endpoint = metadata.endpoint ? arena.make<Described::Endpoint>() : nullptr;
  if (endpoint != nullptr) *endpoint = {copy(metadata.endpoint->host), metadata.endpoint->port};
  return {.member_id = copy(member.id),
          .member_epoch = member.current.epoch,
          .instance_id = metadata.instance_id.transform(copy),
          .rack_id = metadata.rack_id.transform(copy),
          .client_id = copy(metadata.client_id),
          .client_host = copy(metadata.client_host),
          .topology_epoch = metadata.topology_epoch,
          .process_id = copy(metadata.process_id),
          .user_endpoint = endpoint,
          .client_tags = streams_group::copy_properties<Described::KeyValue>(arena, metadata.client_tags),
          .task_offsets = describe_offsets(member.task_offsets, arena),
          .task_end_offsets = describe_offsets(member.task_end_offsets, arena),
          .assignment = describe_tasks(member.current.assigned, arena),
          .target_assignment = describe_tasks(*member.group.target_of(member.id), arena)};
}

// The internal topics of a ready topology have their derived partition counts.
Described::Topology describe_topology(const streams_group::Group& group, proto::Arena& arena) {
  if (!group.topology()) return {.subtopologies = std::span<Described::Subtopology>()};
  const streams_group::ConfiguredTopology* configured = group.transient.configured.get();
  auto names = [&](std::span<const std::string_view> stored) {
    std::span<std::string_view> copies = streams_group::copy_names(arena, stored);
    std::ranges::sort(copies);
    return copies;
  };
  auto topics = [&](std::span<const streams_group::InternalTopic> stored) {
    std::span<Described::TopicInfo> copies = streams_group::copy_topics<Described::TopicInfo>(arena, stored);
    std::ranges::sort(copies, {}, &Described::TopicInfo::name);
    if (configured == nullptr || !configured->is_ready()) return copies;
    for (Described::TopicInfo& topic : copies) topic.partitions = configured->internal_partitions.at(topic.name);
    return copies;
  };
  auto describe = [&](const auto& entry) {
    const streams_group::Subtopology& stored = *entry.second;
    return Described::Subtopology{.subtopology_id = arena.copy(stored.subtopology_id),
                                  .source_topics = names(stored.source_topics),
                                  .repartition_sink_topics = names(stored.repartition_sink_topics),
                                  .state_changelog_topics = topics(stored.state_changelog_topics),
                                  .repartition_source_topics = topics(stored.repartition_source_topics)};
  };
  return {group.topology()->epoch(), copy_array<Described::Subtopology>(arena, group.topology()->by_id(), describe)};
}

struct Describer {
  using Body = proto::StreamsGroupDescribeRequest;
  using Response = Described;
  using Group = streams_group::Group;

  static constexpr std::string_view kTopicsDenied =
      "The described group uses topics that the client is not authorized to describe.";

  static bool enabled(const CatalogSnapshot& catalog) { return streams_groups_enabled(catalog); }
  static auto& protocol(group::GroupCoordinator& coordinator) { return coordinator.streams_groups(); }

  // Each part takes less memory in the description than in the group.
  static size_t group_bytes(const Group& group) {
    return sizeof(group) + (group.topology() ? group.topology()->memory_bytes() : 0);
  }

  static size_t member_bytes(const streams_group::Member& member, const CatalogSnapshot& /*catalog*/) {
    return sizeof(Described::Member) + member.charge.bytes() +
           streams_group::memory_bytes(*member.group.target_of(member.id));
  }

  static void describe(const streams_group::Group& group, const CatalogSnapshot& /*catalog*/, const Body& body,
                       proto::Arena& arena, Described::DescribedGroup& described) {
    described.group_state = group.status().state;
    described.group_epoch = group.epoch();
    described.assignment_epoch = group.target_epoch();
    described.assignor_name = streams_group::kAssignorName;
    described.topology = arena.make<Described::Topology>();
    *described.topology = describe_topology(group, arena);
    if (body.include_topology_description) described.topology_description_status = kDescriptionNotStored;
  }

  static Described::Member describe_member(const streams_group::Member& member, const CatalogSnapshot& /*catalog*/,
                                           proto::Arena& arena) {
    return copy_member(member, arena);
  }

  static uint64_t rank(std::string_view /*member_id*/) { return 0; }

  static bool may_describe_member(const Request& /*request*/, const Described::Member& /*member*/) { return true; }

  static bool may_describe_group(const Request& request, const Described::DescribedGroup& described) {
    bool allowed = true;
    for (const Described::Subtopology& subtopology : *described.topology->subtopologies) {
      streams_group::for_each_topic(subtopology, [&](std::string_view topic) {
        allowed = allowed && authorize(request, Operation::kDescribe, ResourceType::kTopic, topic);
      });
    }
    return allowed;
  }
};

}  // namespace

void handle(BrokerShard& here, Request& request) { group::DescribeWalk<Describer>::handle(here, request); }

}  // namespace pelton::broker::streams_group_describe_api
