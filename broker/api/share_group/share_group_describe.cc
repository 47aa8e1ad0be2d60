// ShareGroupDescribe: describes each share group on the shard that coordinates it.

#include "proto/messages/share_group_describe.h"

#include <algorithm>
#include <map>
#include <span>

#include "broker/api/services/authorized_operations.h"
#include "broker/api/services/handlers.h"
#include "broker/api/services/services.h"
#include "broker/coordinator/group/group_shard.h"
#include "broker/coordinator/group/group_walk.h"
#include "broker/coordinator/runtime/java_string.h"
#include "broker/coordinator/share_group/simple_assignor.h"
#include "broker/core/common/answer_limit.h"
#include "broker/core/metadata/group_settings.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"

namespace pelton::broker::share_group_describe_api {
namespace {

using proto::ErrorCode;
using Response = proto::ShareGroupDescribeResponse;
using DescribedGroup = Response::DescribedGroup;

// It covers the arena's alignment of the arrays of one member or topic.
constexpr size_t kPaddingBytes = 32;
constexpr size_t kMaxMessageBytes = 2048;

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

bool may_describe_topics(const Request& request, const DescribedGroup& group) {
  for (const Response::Member& member : group.members) {
    for (const Response::TopicPartitions& topic : member.assignment.topic_partitions) {
      if (!authorize(request, Operation::kDescribe, ResourceType::kTopic, topic.topic_name)) return false;
    }
  }
  return true;
}

void fail(DescribedGroup& group, ErrorCode error) {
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
      fail(described, full_ ? ErrorCode::kInvalidRequest : found.error);
      return Step::kDone;
    }
    const share_group::ShareGroups& groups = found.coordinator->share_groups();
    const share_group::Group* group = groups.find(described.group_id);
    const size_t bytes = group != nullptr ? described_bytes(*group, *here.catalog) : kMaxMessageBytes;
    if (its_answer().must_begin(bytes)) return Step::kTooLarge;
    full_ = !its_answer().has_room(bytes);
    if (full_) {
      fail(described, ErrorCode::kInvalidRequest);
    } else if (group == nullptr) {
      const share_group::Status status = groups.group_not_found(described.group_id);
      fail(described, status.error);
      described.error_message = request().arena().copy(std::string_view(status.message));
      grow(status.message.size());
      if (!found.coordinator->type_is_committed(described.group_id))
        found.coordinator->confirm_description(described.group_id, item.wait());
    } else {
      spend(2 * group->member_count());
      grow(bytes);
      describe_group(*group, *here.catalog, request().arena(), described);
      add_permissions(described);
      found.coordinator->confirm_description(described.group_id, item.wait());
    }
    return Step::kDone;
  }

  void add_permissions(DescribedGroup& described) {
    if (!may_describe_topics(request(), described)) {
      fail(described, ErrorCode::kTopicAuthorizationFailed);
      described.error_message = "The group has topics that the client is not authorized to describe.";
    } else if (include_operations_) {
      described.authorized_operations = authorized_operations(request(), ResourceType::kGroup, described.group_id);
    }
  }

  void committed(size_t index, ErrorCode error) override {
    if (error != ErrorCode::kNone) fail(groups_[index], error);
  }

  void finish() override { request().respond(Response{.groups = groups_}); }

  std::span<DescribedGroup> groups_;
  bool include_operations_;
  bool full_ = false;  // The response has no room for another group.
};

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* body = request.decode<proto::ShareGroupDescribeRequest>();
  if (body == nullptr) return;
  if (!answer_has_room(request.arena(), body->group_ids.size() * sizeof(DescribedGroup)))
    return request.close_connection("too many groups in one request");
  auto groups = request.arena().array<DescribedGroup>(body->group_ids.size());
  auto& walk = request.make_state<DescribeWalk>(request, groups, body->include_authorized_operations);
  walk.expect(groups.size());
  const bool enabled = share_groups_enabled(*here.catalog);
  for (size_t i = 0; i < groups.size(); ++i) {
    DescribedGroup& group = groups[i];
    group.group_id = body->group_ids[i];
    if (!enabled) {
      fail(group, ErrorCode::kUnsupportedVersion);
    } else if (!authorize(request, Operation::kDescribe, ResourceType::kGroup, group.group_id)) {
      fail(group, ErrorCode::kGroupAuthorizationFailed);
    } else if (group.group_id.empty()) {
      fail(group, ErrorCode::kInvalidGroupId);
    } else if (!walk.add(here, i, group.group_id)) {
      fail(group, ErrorCode::kNotCoordinator);
    }
  }
  walk.start(here);
}

}  // namespace pelton::broker::share_group_describe_api
