#include "broker/replica/partition/false_eligibility.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/replica/partition/isr_state.h"
#include "broker/replica/partition/partition.h"

namespace pelton::broker {

bool is_being_added(const PartitionInfo& info, int32_t broker) {
  return info.extra && std::ranges::count(info.extra->adding_replicas, broker) > 0;
}

bool is_isr_or_eligible(const PartitionInfo& info, int32_t broker) {
  return std::ranges::count(info.isr, broker) > 0 ||
         (info.extra && std::ranges::count(info.extra->eligible_leader_replicas, broker) > 0);
}

bool has_only_incomplete_replica(const PartitionInfo& info) {
  return info.leader < 0 && info.replicas.size() == 1 && info.directory == kIncompleteDirectoryId;
}

FalseEligibility find_false_eligibility(const TopicInfo& topic, const PartitionInfo& info) {
  using enum FalseEligibility::Kind;
  if (has_only_incomplete_replica(info)) return {.kind = kEmptied, .broker = info.replicas.front()};
  if (!info.extra || info.extra->eligible_leader_replicas.empty()) return {};
  const std::vector<int32_t>& eligible = info.extra->eligible_leader_replicas;
  const auto is_removed = [&](int32_t id) { return std::ranges::count(info.replicas, id) == 0; };
  if (info.leader < 0) {
    const auto lacks_copy = [&](int32_t id) {
      return is_removed(id) || directory_of(info, id) == kIncompleteDirectoryId;
    };
    if (!info.isr.empty() || !std::ranges::all_of(eligible, lacks_copy)) return {};
    return {.kind = kBlocking, .broker = eligible.front()};
  }
  const auto removed = std::ranges::find_if(eligible, is_removed);
  if (removed == eligible.end()) return {};
  // The controller caps the minimum by the replicas of partition 0, whichever partition it changes.
  const PartitionInfo& first = topic.partitions.front();
  if (std::cmp_greater_equal(info.isr.size(), topic.replication.min_insync_replicas) ||
      info.isr.size() >= first.replicas.size()) {
    return {.kind = kRemovable, .broker = *removed};
  }
  const bool may_end =
      info.isr.size() < info.replicas.size() || (first.extra && !first.extra->removing_replicas.empty());
  return {.kind = may_end ? kPassing : kLasting, .broker = *removed};
}

FalseEligibility find_false_eligibility(const BrokerShard& here, const Partition& partition) {
  const TopicInfo* topic = here.catalog ? here.catalog->find(partition.topic_id()) : nullptr;
  const PartitionInfo* info = topic != nullptr ? topic->partition(partition.id().partition) : nullptr;
  return info != nullptr ? find_false_eligibility(*topic, *info) : FalseEligibility{};
}

}  // namespace pelton::broker
