#include "broker/coordinator/consumer/reconciliation.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace pelton::broker::consumer_group {
namespace {

// The calls must come in the order of topic id and partition.
void append_partition(OwnedTopics& topics, Uuid topic_id, int32_t partition, int32_t epoch) {
  if (topics.empty() || topics.back().topic_id != topic_id) topics.push_back({.topic_id = topic_id});
  topics.back().partitions.push_back(partition);
  topics.back().epochs.push_back(epoch);
}

OwnedTopics merged(const OwnedTopics& first, const OwnedTopics& second) {
  std::vector<std::tuple<Uuid, int32_t, int32_t>> all;
  for (const OwnedTopics* topics : {&first, &second}) {
    for (const OwnedTopic& topic : *topics) {
      for (size_t i = 0; i < topic.partitions.size(); ++i)
        all.emplace_back(topic.topic_id, topic.partitions[i], topic.epochs[i]);
    }
  }
  std::ranges::sort(all);
  OwnedTopics result;
  for (const auto& [topic_id, partition, epoch] : all) append_partition(result, topic_id, partition, epoch);
  return result;
}

// A request that does not report its partitions is assumed to own all of them.
bool may_own_any(const ReportedPartitions& owned, const OwnedTopics& topics) {
  if (!owned) return true;
  for (const auto& topic : *owned) {
    for (int32_t partition : topic.partitions) {
      if (assignment_epoch(topics, topic.topic_id, partition)) return true;
    }
  }
  return false;
}

bool subscribes_to(const Member& member, const CatalogSnapshot& catalog, Uuid topic_id) {
  const TopicInfo* topic = catalog.find(topic_id);
  return topic != nullptr && member.group.is_subscribed(member.metadata, topic->name);
}

CurrentAssignment without_unsubscribed(const Member& member, const CatalogSnapshot& catalog,
                                       const ReportedPartitions& owned) {
  const CurrentAssignment& current = member.current;
  OwnedTopics kept;
  OwnedTopics dropped;
  for (const OwnedTopic& topic : current.assigned)
    (subscribes_to(member, catalog, topic.topic_id) ? kept : dropped).push_back(topic);
  if (dropped.empty()) return current;

  CurrentAssignment next{current.epoch, current.epoch, current.state, std::move(kept), current.revoking};
  OwnedTopics revoking = merged(current.revoking, dropped);
  if (may_own_any(owned, revoking)) {
    next.state = MemberState::kUnrevokedPartitions;
    next.revoking = std::move(revoking);
  }
  return next;
}

CurrentAssignment towards_target(const Member& member, const CatalogSnapshot& catalog,
                                 const ReportedPartitions& owned) {
  const Group& group = member.group;
  const CurrentAssignment& current = member.current;
  OwnedTopics kept;       // These are in both the assignment and the target.
  OwnedTopics available;  // These are the partitions of the target that no other member owns.
  bool has_unreleased = false;
  if (const assignor::SharedAssignment& target = group.target_of(member.id)) {
    for (const auto& [topic_id, partitions] : *target) {
      if (!subscribes_to(member, catalog, topic_id)) continue;
      for (int32_t partition : partitions) {
        if (auto since = assignment_epoch(current.assigned, topic_id, partition)) {
          append_partition(kept, topic_id, partition, *since);
          append_partition(available, topic_id, partition, *since);
        } else if (!group.is_owned(topic_id, partition) || assignment_epoch(current.revoking, topic_id, partition)) {
          append_partition(available, topic_id, partition, group.target_epoch());
        } else {
          has_unreleased = true;
        }
      }
    }
  }

  OwnedTopics revoking;
  for (const OwnedTopic& topic : current.assigned) {
    for (size_t i = 0; i < topic.partitions.size(); ++i) {
      if (!assignment_epoch(kept, topic.topic_id, topic.partitions[i]))
        append_partition(revoking, topic.topic_id, topic.partitions[i], topic.epochs[i]);
    }
  }
  if (!revoking.empty() && may_own_any(owned, revoking))
    return {current.epoch, current.epoch, MemberState::kUnrevokedPartitions, std::move(kept), std::move(revoking)};
  MemberState state = has_unreleased ? MemberState::kUnreleasedPartitions : MemberState::kStable;
  return {group.target_epoch(), current.epoch, state, std::move(available), {}};
}

}  // namespace

bool reports_only(const ReportedPartitions& owned, const OwnedTopics& topics) {
  if (!owned) return false;
  for (const auto& topic : *owned) {
    for (int32_t partition : topic.partitions) {
      if (!assignment_epoch(topics, topic.topic_id, partition)) return false;
    }
  }
  return true;
}

std::optional<CurrentAssignment> next_assignment(const Member& member, const CatalogSnapshot& catalog,
                                                 const ReportedPartitions& owned, bool subscription_changed) {
  const CurrentAssignment& current = member.current;
  bool must_wait = is_reconciled(member) ||
                   (current.state == MemberState::kUnrevokedPartitions && may_own_any(owned, current.revoking));
  if (must_wait && !subscription_changed) return std::nullopt;
  CurrentAssignment next =
      must_wait ? without_unsubscribed(member, catalog, owned) : towards_target(member, catalog, owned);
  if (next == current) return std::nullopt;
  return next;
}

}  // namespace pelton::broker::consumer_group
