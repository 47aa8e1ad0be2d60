// ConsumerGroupDescribe: describes each consumer group (KIP-848) on the shard that coordinates it.

#include "proto/messages/consumer_group_describe.h"

#include <algorithm>
#include <map>
#include <vector>

#include "broker/api/group/describe_walk.h"
#include "broker/api/services/handlers.h"
#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/runtime/java_string.h"

namespace pelton::broker::consumer_group_describe_api {
namespace {

using Response = proto::ConsumerGroupDescribeResponse;
using DescribedGroup = Response::DescribedGroup;

constexpr int8_t kClassicMemberType = 0;
constexpr int8_t kConsumerMemberType = 1;
// It covers the arena's alignment of the arrays of one member or topic.
constexpr size_t kPaddingBytes = 32;

template <class Topics>
size_t described_bytes(const Topics& topics, const CatalogSnapshot& catalog) {
  size_t bytes = 0;
  for (const auto& topic : topics) {
    const TopicInfo* info = catalog.find(topic.topic_id);
    if (info == nullptr) continue;
    bytes += sizeof(Response::TopicPartitions) + kPaddingBytes + info->name.size();
    bytes += topic.partitions.size() * sizeof(int32_t);
  }
  return bytes;
}

// Returns an upper bound of the memory that the description takes in the arena.
size_t described_bytes(const consumer_group::Group& group, const CatalogSnapshot& catalog) {
  size_t bytes = group.preferred_assignor().value_or("").size() + kPaddingBytes;
  for (const auto& [id, member] : group.members()) {
    bytes += sizeof(Response::Member) + kPaddingBytes + id.size() + member->metadata.memory_bytes();
    bytes += described_bytes(member->current.assigned, catalog) + described_bytes(member->current.revoking, catalog);
    if (const auto& target = group.target_of(id)) bytes += described_bytes(*target, catalog);
  }
  return bytes;
}

// Collects the partitions of an assignment by topic. Deleted topics are omitted.
class AssignmentBuilder {
 public:
  explicit AssignmentBuilder(const CatalogSnapshot& catalog) : catalog_(catalog) {}

  template <class Topics>
  AssignmentBuilder& add(const Topics& topics) {
    for (const auto& topic : topics) {
      if (catalog_.find(topic.topic_id) == nullptr) continue;
      std::vector<int32_t>& partitions = topics_[topic.topic_id];
      partitions.insert(partitions.end(), topic.partitions.begin(), topic.partitions.end());
    }
    return *this;
  }

  Response::Assignment build(proto::Arena& arena) const {
    auto described = arena.array<Response::TopicPartitions>(topics_.size());
    size_t index = 0;
    for (const auto& [id, partitions] : topics_) {
      Response::TopicPartitions& topic = described[index++];
      topic = {id, arena.copy(std::string_view(catalog_.find(id)->name)), arena.array<int32_t>(partitions.size())};
      std::ranges::partial_sort_copy(partitions, topic.partitions);
    }
    return {described};
  }

 private:
  const CatalogSnapshot& catalog_;
  std::map<Uuid, std::vector<int32_t>> topics_;
};

Response::Member describe_member(const consumer_group::Member& member, const CatalogSnapshot& catalog,
                                 proto::Arena& arena) {
  auto copy = [&](std::string_view text) { return arena.copy(text); };
  const consumer_group::MemberMetadata& metadata = member.metadata;
  Response::Member described;
  described.member_id = copy(member.id);
  described.instance_id = metadata.instance_id.transform(copy);
  described.rack_id = metadata.rack_id.transform(copy);
  described.member_epoch = member.current.epoch;
  described.client_id = copy(metadata.client_id);
  described.client_host = copy(metadata.client_host);
  described.subscribed_topic_names = arena.array<std::string_view>(metadata.topic_names.size());
  std::ranges::transform(metadata.topic_names, described.subscribed_topic_names.begin(), copy);
  described.subscribed_topic_regex = copy(metadata.regex);
  // A member still consumes the partitions that it has been told to release.
  described.assignment =
      AssignmentBuilder(catalog).add(member.current.assigned).add(member.current.revoking).build(arena);
  if (const auto& target = member.group.target_of(member.id))
    described.target_assignment = AssignmentBuilder(catalog).add(*target).build(arena);
  described.member_type = member.is_classic() ? kClassicMemberType : kConsumerMemberType;
  return described;
}

std::multimap<uint64_t, const consumer_group::Member*> in_kafka_order(const consumer_group::Group& group) {
  std::multimap<uint64_t, const consumer_group::Member*> members;
  for (const auto& [id, member] : group.members()) members.emplace(kafka_hash_order(id), member.get());
  return members;
}

void describe_group(const consumer_group::Group& group, const CatalogSnapshot& catalog, proto::Arena& arena,
                    DescribedGroup& described) {
  described.group_state = name_of(group.state());
  described.group_epoch = group.epoch();
  described.assignment_epoch = group.target_epoch();
  described.assignor_name =
      arena.copy(group.preferred_assignor().value_or(catalog.broker_config()->consumer_groups.assignors.front()));
  described.members = arena.array<Response::Member>(group.members().size());
  size_t index = 0;
  for (const auto& [rank, member] : in_kafka_order(group))
    described.members[index++] = describe_member(*member, catalog, arena);
}

struct Describer {
  using Body = proto::ConsumerGroupDescribeRequest;
  using Response = proto::ConsumerGroupDescribeResponse;

  static constexpr std::string_view kTopicsDenied =
      "The group has topics that the client is not authorized to describe.";

  static bool enabled(const CatalogSnapshot& catalog) { return consumer_group::is_enabled(catalog); }
  static auto& protocol(group::GroupCoordinator& coordinator) { return coordinator.consumer_groups(); }
  static size_t bytes(const consumer_group::Group& group, const CatalogSnapshot& catalog) {
    return described_bytes(group, catalog);
  }
  static void describe(const consumer_group::Group& group, const CatalogSnapshot& catalog, const Body& /*body*/,
                       proto::Arena& arena, DescribedGroup& described) {
    describe_group(group, catalog, arena, described);
  }

  static bool may_describe_topics(const Request& request, const DescribedGroup& group) {
    for (const Response::Member& member : group.members) {
      for (const Response::Assignment* assignment : {&member.assignment, &member.target_assignment}) {
        for (const Response::TopicPartitions& topic : assignment->topic_partitions) {
          if (!authorize(request, Operation::kDescribe, ResourceType::kTopic, topic.topic_name)) return false;
        }
      }
    }
    return true;
  }
};

}  // namespace

void handle(BrokerShard& here, Request& request) { group::DescribeWalk<Describer>::handle(here, request); }

}  // namespace pelton::broker::consumer_group_describe_api
