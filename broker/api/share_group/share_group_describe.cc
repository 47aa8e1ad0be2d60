// ShareGroupDescribe: describes each share group on the shard that coordinates it.

#include "proto/messages/share_group_describe.h"

#include <algorithm>
#include <map>
#include <string_view>

#include "broker/api/group/describe_walk.h"
#include "broker/api/services/handlers.h"
#include "broker/coordinator/runtime/java_string.h"
#include "broker/coordinator/share_group/simple_assignor.h"
#include "broker/core/metadata/group_settings.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::share_group_describe_api {
namespace {

using Response = proto::ShareGroupDescribeResponse;
using DescribedGroup = Response::DescribedGroup;

// It covers the arena's alignment of the arrays of one member or topic.
constexpr size_t kPaddingBytes = 32;

// Returns an upper bound of the memory that the description takes in the arena.
size_t described_bytes(const share_group::Group& group, const CatalogSnapshot& catalog) {
  size_t bytes = kPaddingBytes;
  for (const auto& [id, member] : group.members()) {
    bytes += sizeof(Response::Member) + kPaddingBytes + id.size() + member->metadata.memory_bytes();
    for (const auto& [topic_id, partitions] : member->current.assigned) {
      const TopicInfo* topic = catalog.find(topic_id);
      bytes += sizeof(Response::TopicPartitions) + kPaddingBytes + partitions.size() * sizeof(int32_t);
      bytes += topic != nullptr ? topic->name.size() : 0;
    }
  }
  return bytes;
}

// Deleted topics are omitted.
Response::Assignment describe_assignment(const assignor::Assignment& assigned, const CatalogSnapshot& catalog,
                                         proto::Arena& arena) {
  auto topics = arena.array<Response::TopicPartitions>(assigned.size());
  size_t count = 0;
  for (const auto& [topic_id, partitions] : assigned) {
    const TopicInfo* topic = catalog.find(topic_id);
    if (topic == nullptr) continue;
    topics[count] = {topic_id, arena.copy(std::string_view(topic->name)), arena.array<int32_t>(partitions.size())};
    std::ranges::copy(partitions, topics[count++].partitions.begin());
  }
  return {topics.first(count)};
}

Response::Member describe_member(const share_group::Member& member, const CatalogSnapshot& catalog,
                                 proto::Arena& arena) {
  auto copy = [&](std::string_view text) { return arena.copy(text); };
  const share_group::MemberMetadata& metadata = member.metadata;
  auto topic_names = arena.array<std::string_view>(metadata.topic_names.size());
  std::ranges::transform(metadata.topic_names, topic_names.begin(), copy);
  return {.member_id = copy(member.id),
          .rack_id = metadata.rack_id.transform(copy),
          .member_epoch = member.current.epoch,
          .client_id = copy(metadata.client_id),
          .client_host = copy(metadata.client_host),
          .subscribed_topic_names = topic_names,
          .assignment = describe_assignment(member.current.assigned, catalog, arena)};
}

void describe_group(const share_group::Group& group, const CatalogSnapshot& catalog, proto::Arena& arena,
                    DescribedGroup& described) {
  described.group_state = group.status().state;
  described.group_epoch = group.epoch();
  described.assignment_epoch = group.target_epoch();
  described.assignor_name = share_group::kAssignorName;
  std::multimap<uint64_t, const share_group::Member*> in_kafka_order;
  for (const auto& [id, member] : group.members()) in_kafka_order.emplace(kafka_hash_order(id), member.get());
  described.members = arena.array<Response::Member>(in_kafka_order.size());
  size_t index = 0;
  for (const auto& [rank, member] : in_kafka_order)
    described.members[index++] = describe_member(*member, catalog, arena);
}

struct Describer {
  using Body = proto::ShareGroupDescribeRequest;
  using Response = proto::ShareGroupDescribeResponse;

  static constexpr std::string_view kTopicsDenied =
      "The group has topics that the client is not authorized to describe.";

  static bool enabled(const CatalogSnapshot& catalog) { return share_groups_enabled(catalog); }
  static auto& protocol(group::GroupCoordinator& coordinator) { return coordinator.share_groups(); }
  static size_t bytes(const share_group::Group& group, const CatalogSnapshot& catalog) {
    return described_bytes(group, catalog);
  }
  static void describe(const share_group::Group& group, const CatalogSnapshot& catalog, const Body& /*body*/,
                       proto::Arena& arena, DescribedGroup& described) {
    describe_group(group, catalog, arena, described);
  }

  static bool may_describe_topics(const Request& request, const DescribedGroup& group) {
    for (const Response::Member& member : group.members) {
      for (const Response::TopicPartitions& topic : member.assignment.topic_partitions) {
        if (!authorize(request, Operation::kDescribe, ResourceType::kTopic, topic.topic_name)) return false;
      }
    }
    return true;
  }
};

}  // namespace

void handle(BrokerShard& here, Request& request) { group::DescribeWalk<Describer>::handle(here, request); }

}  // namespace pelton::broker::share_group_describe_api
