// The base of the Describers (describe_walk.h) of consumer and share groups, whose members subscribe to topics and are
// assigned partitions.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <string_view>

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

  static size_t subscriber_bytes(const auto& member, const CatalogSnapshot& catalog) {
    return sizeof(DescribedMember) + kPaddingBytes + member.id.size() + member.metadata.memory_bytes() +
           assignment_bytes(member.current.assigned, catalog);
  }

  // Merges the partitions of two assignments, whose topics and partitions are sorted. Deleted topics are omitted.
  template <class Topics>
  static typename Response::Assignment describe_assignment(const CatalogSnapshot& catalog, proto::Arena& arena,
                                                           const Topics& first, const Topics& second = {}) {
    auto topics = arena.array<DescribedTopic>(first.size() + second.size());
    size_t count = 0;
    auto left = first.begin();
    auto right = second.begin();
    while (left != first.end() || right != second.end()) {
      const bool left_is_next = right == second.end() || (left != first.end() && left->topic_id < right->topic_id);
      const Uuid id = left_is_next ? left->topic_id : right->topic_id;
      std::span<const int32_t> from_left;
      std::span<const int32_t> from_right;
      if (left != first.end() && left->topic_id == id) from_left = (left++)->partitions;
      if (right != second.end() && right->topic_id == id) from_right = (right++)->partitions;
      const TopicInfo* info = catalog.find(id);
      if (info == nullptr) continue;
      auto partitions = arena.array<int32_t>(from_left.size() + from_right.size());
      std::ranges::merge(from_left, from_right, partitions.begin());
      topics[count++] = {id, arena.copy(std::string_view(info->name)), partitions};
    }
    return {topics.first(count)};
  }

  // These two fill in the fields that both types have.
  static void describe_epochs(const auto& group, typename Response::DescribedGroup& described) {
    described.group_state = group.status().state;
    described.group_epoch = group.epoch();
    described.assignment_epoch = group.target_epoch();
  }

  DescribedMember describe_subscriber(const auto& member, proto::Arena& arena) {
    auto copy = [&](std::string_view text) { return arena.copy(text); };
    const auto& metadata = member.metadata;
    auto [names, is_new] = copied_names.try_emplace(member.subscription);
    if (is_new) {
      names->second = arena.array<std::string_view>(metadata.topic_names.size());
      std::ranges::transform(metadata.topic_names, names->second.begin(), copy);
    }
    return {.member_id = copy(member.id),
            .rack_id = metadata.rack_id.transform(copy),
            .member_epoch = member.current.epoch,
            .client_id = copy(metadata.client_id),
            .client_host = copy(metadata.client_host),
            .subscribed_topic_names = names->second};
  }

  static uint64_t rank(std::string_view member_id) { return kafka_hash_order(member_id); }

  // Only the assignments of the members name topics that need a permission.
  static bool may_describe_group(const Request& /*request*/, const typename Response::DescribedGroup& /*described*/) {
    return true;
  }

  static bool may_describe(const Request& request, const typename Response::Assignment& assignment) {
    return std::ranges::all_of(assignment.topic_partitions, [&](const DescribedTopic& topic) {
      return authorize(request, Operation::kDescribe, ResourceType::kTopic, topic.topic_name);
    });
  }

  // The members that subscribe alike share one copy of the topic names.
  std::map<modern::SharedSubscription, std::span<std::string_view>> copied_names;
};

}  // namespace pelton::broker::group
