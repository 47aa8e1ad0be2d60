// ConsumerGroupDescribe: describes each consumer group (KIP-848) on the shard that coordinates it.

#include "proto/messages/consumer_group_describe.h"

#include <algorithm>
#include <map>
#include <vector>

#include "broker/api/services/authorized_operations.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/consumer/consumer_groups.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/group/group_walk.h"
#include "broker/coordinator/runtime/java_string.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::consumer_group_describe_api {
namespace {

using proto::ConsumerGroupDescribeRequest;
using proto::ErrorCode;
using Response = proto::ConsumerGroupDescribeResponse;
using DescribedGroup = Response::DescribedGroup;

constexpr int8_t kClassicMemberType = 0;
constexpr int8_t kConsumerMemberType = 1;
// It covers the arena's alignment of the arrays of one member or topic.
constexpr size_t kPaddingBytes = 32;
constexpr size_t kMaxMessageBytes = 2048;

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

bool may_describe_topics(const Request& request, const DescribedGroup& group) {
  for (const Response::Member& member : group.members) {
    for (const Response::Assignment* assignment : {&member.assignment, &member.target_assignment}) {
      for (const Response::TopicPartitions& topic : assignment->topic_partitions) {
        if (!authorize(request, Operation::kDescribe, ResourceType::kTopic, topic.topic_name)) return false;
      }
    }
  }
  return true;
}

void set_error(DescribedGroup& group, ErrorCode error) {
  group = {.error_code = proto::wire(error), .group_id = group.group_id};
}

class DescribeWalk final : public group::GroupWalk {
 public:
  DescribeWalk(Request& its_request, std::span<DescribedGroup> groups, bool include_operations)
      : GroupWalk(its_request), groups_(groups), include_operations_(include_operations) {
    may_be_large();
  }

 private:
  Step visit(BrokerShard& here, Item& item) override {
    DescribedGroup& described = groups_[item.index()];
    auto found = here.services->groups.find_loaded(described.group_id);
    if (found.error != ErrorCode::kNone || full_) {
      set_error(described, full_ ? ErrorCode::kInvalidRequest : found.error);
      return Step::kDone;
    }
    const consumer_group::ConsumerGroups& groups = found.coordinator->consumer_groups();
    const consumer_group::Group* group = groups.find(described.group_id);
    size_t bytes = group != nullptr ? described_bytes(*group, *here.catalog) : kMaxMessageBytes;
    if (its_answer().must_begin(bytes)) return Step::kTooLarge;
    full_ = !its_answer().has_room(bytes);
    if (full_) {
      set_error(described, ErrorCode::kInvalidRequest);
    } else if (group == nullptr) {
      consumer_group::Status status = groups.group_not_found(described.group_id);
      set_error(described, status.error);
      described.error_message = request().arena().copy(std::string_view(status.message));
      grow(status.message.size());
      if (!found.coordinator->type_is_committed(described.group_id))
        found.coordinator->confirm_description(described.group_id, item.wait());
    } else {
      spend(2 * group->members().size());
      grow(bytes);
      describe_group(*group, *here.catalog, request().arena(), described);
      add_permissions(described);
      found.coordinator->confirm_description(described.group_id, item.wait());
    }
    return Step::kDone;
  }

  void add_permissions(DescribedGroup& described) {
    if (!may_describe_topics(request(), described)) {
      set_error(described, ErrorCode::kTopicAuthorizationFailed);
      described.error_message = "The group has topics that the client is not authorized to describe.";
    } else if (include_operations_) {
      described.authorized_operations = authorized_operations(request(), ResourceType::kGroup, described.group_id);
    }
  }

  void committed(size_t index, ErrorCode error) override {
    if (error != ErrorCode::kNone) set_error(groups_[index], error);
  }

  void finish() override { request().respond(Response{.groups = groups_}); }

  std::span<DescribedGroup> groups_;
  bool include_operations_;
  bool full_ = false;  // The response has no room for another group.
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<ConsumerGroupDescribeRequest>();
  if (body == nullptr) return;
  if (!answer_has_room(request.arena(), body->group_ids.size() * sizeof(DescribedGroup)))
    return request.close_connection("too many groups in one request");
  auto groups = request.arena().array<DescribedGroup>(body->group_ids.size());
  auto& walk = request.make_state<DescribeWalk>(request, groups, body->include_authorized_operations);
  walk.expect(groups.size());
  bool enabled = consumer_group::is_enabled(*here.catalog);
  for (size_t i = 0; i < groups.size(); ++i) {
    DescribedGroup& group = groups[i];
    group.group_id = body->group_ids[i];
    if (!enabled) {
      set_error(group, ErrorCode::kUnsupportedVersion);
    } else if (!authorize(request, Operation::kDescribe, ResourceType::kGroup, group.group_id)) {
      set_error(group, ErrorCode::kGroupAuthorizationFailed);
    } else if (group.group_id.empty()) {
      set_error(group, ErrorCode::kInvalidGroupId);
    } else if (!walk.add(here, i, group.group_id)) {
      set_error(group, ErrorCode::kNotCoordinator);
    }
  }
  walk.start(here);
}

}  // namespace pelton::broker::consumer_group_describe_api
