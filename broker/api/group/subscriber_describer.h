// The base of the Describers (describe_walk.h) of consumer and share groups, whose members subscribe to topics and are
// assigned partitions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "broker/api/group/describe_walk.h"
#include "broker/coordinator/runtime/java_string.h"

namespace pelton::broker::group {

template <class Described>
struct SubscriberDescriber {
  using Response = Described;
  using DescribedMember = typename Response::Member;
  using DescribedTopic = typename Response::TopicPartitions;

  static constexpr std::string_view kTopicsDenied =
      "The group has topics that the client is not authorized to describe.";
  // It covers the arena's alignment of the arrays of one member or topic.
  static constexpr size_t kPaddingBytes = 32;

  static size_t assignment_bytes(const auto& topics, const CatalogSnapshot& catalog) {
    size_t bytes = 0;
    for (const auto& topic : topics) {
      if (const TopicInfo* info = catalog.find(topic.topic_id))
        bytes += sizeof(DescribedTopic) + kPaddingBytes + info->name.size() + topic.partitions.size() * sizeof(int32_t);
    }
    return bytes;
  }

  static size_t member_bytes(const auto& member, const CatalogSnapshot& catalog) {
    return sizeof(DescribedMember) + kPaddingBytes + member.id.size() + member.metadata.memory_bytes() +
           assignment_bytes(member.current.assigned, catalog);
  }

  // Merges the partitions of all `parts` by topic. Deleted topics are omitted.
  template <class... Parts>
  static typename Response::Assignment describe_assignment(const CatalogSnapshot& catalog, proto::Arena& arena,
                                                           const Parts&... parts) {
    std::map<Uuid, std::vector<int32_t>> merged;
    for (const auto* part : {&parts...}) {
      for (const auto& topic : *part) {
        if (catalog.find(topic.topic_id) == nullptr) continue;
        std::vector<int32_t>& partitions = merged[topic.topic_id];
        partitions.insert(partitions.end(), topic.partitions.begin(), topic.partitions.end());
      }
    }
    auto topics = arena.array<DescribedTopic>(merged.size());
    size_t index = 0;
    for (const auto& [id, partitions] : merged) {
      DescribedTopic& topic = topics[index++];
      topic = {id, arena.copy(std::string_view(catalog.find(id)->name)), arena.array<int32_t>(partitions.size())};
      std::ranges::partial_sort_copy(partitions, topic.partitions);
    }
    return {topics};
  }

  // Fills in the fields that both types have. complete(member, out) adds the other fields of a member.
  template <class Subscribers, class Complete>
  static void describe_group(const Subscribers& group, proto::Arena& arena,
                             typename Response::DescribedGroup& described, const Complete& complete) {
    auto copy = [&](std::string_view text) { return arena.copy(text); };
    described.group_state = group.status().state;
    described.group_epoch = group.epoch();
    described.assignment_epoch = group.target_epoch();
    std::multimap<uint64_t, const typename Subscribers::Member*> in_kafka_order;
    for (const auto& [id, member] : group.members()) in_kafka_order.emplace(kafka_hash_order(id), member.get());
    described.members = arena.array<DescribedMember>(in_kafka_order.size());
    size_t index = 0;
    for (const auto& [rank, member] : in_kafka_order) {
      const auto& metadata = member->metadata;
      DescribedMember& out = described.members[index++];
      out = {.member_id = copy(member->id),
             .rack_id = metadata.rack_id.transform(copy),
             .member_epoch = member->current.epoch,
             .client_id = copy(metadata.client_id),
             .client_host = copy(metadata.client_host),
             .subscribed_topic_names = arena.array<std::string_view>(metadata.topic_names.size())};
      std::ranges::transform(metadata.topic_names, out.subscribed_topic_names.begin(), copy);
      complete(*member, out);
    }
  }

  static bool may_describe(const Request& request, const typename Response::Assignment& assignment) {
    return std::ranges::all_of(assignment.topic_partitions, [&](const DescribedTopic& topic) {
      return authorize(request, Operation::kDescribe, ResourceType::kTopic, topic.topic_name);
    });
  }
};

}  // namespace pelton::broker::group
