// The records, and the parts of records, that have the same form in several group types.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/coordinator/modern/protocol_helpers.h"
#include "broker/coordinator/runtime/record_buffer.h"

namespace pelton::broker::modern {

using coordinator::RecordBuffer;

// Apache Kafka stores topics and partitions in the order of its hash tables.
inline std::vector<int32_t> sorted_partitions(std::span<const int32_t> stored) {
  std::vector<int32_t> partitions(stored.begin(), stored.end());
  std::ranges::sort(partitions);
  partitions.erase(std::ranges::unique(partitions).begin(), partitions.end());
  return partitions;
}

template <class Stored>
assignor::Assignment assignment_of(std::span<Stored> stored) {
  std::map<Uuid, std::span<const int32_t>> by_topic;
  for (const auto& [topic_id, partitions] : stored) {
    if (!partitions.empty()) by_topic[topic_id] = partitions;
  }
  assignor::Assignment assignment;
  assignment.reserve(by_topic.size());
  for (const auto& [topic_id, partitions] : by_topic) assignment.push_back({topic_id, sorted_partitions(partitions)});
  return assignment;
}

template <class Stored>
std::vector<Stored> stored_assignment(const assignor::Assignment& assignment) {
  std::vector<Stored> stored;
  stored.reserve(assignment.size());
  for (const auto& topic : assignment) stored.push_back({topic.topic_id, encodable(topic.partitions)});
  return stored;
}

// Replays the target of a member of a consumer or share group. `value` is null for a tombstone.
template <class Traits, class Value>
void apply_partition_target(typename Traits::Group& group, const typename Traits::TargetKey& key, const Value* value) {
  if (value == nullptr) return group.remove_target(key.member_id);
  assignor::Assignment target = assignment_of(value->topic_partitions);
  group.set_target(key.member_id, target.empty() ? nullptr : std::make_shared<assignor::Assignment>(std::move(target)));
}

// Apache Kafka's replay requires the order of the tombstones.
template <class Traits>
struct CommonRecords {
  static void add_target_epoch(RecordBuffer& out, std::string_view group_id, int32_t epoch, int64_t timestamp_ms) {
    out.add(typename Traits::TargetEpochKey{group_id}, typename Traits::TargetEpochValue{epoch, timestamp_ms}, 0);
  }

  static void add_member_tombstones(RecordBuffer& out, std::string_view group_id, std::string_view member_id) {
    out.add_tombstone(typename Traits::CurrentKey{group_id, member_id});
    out.add_tombstone(typename Traits::TargetKey{group_id, member_id});
    out.add_tombstone(typename Traits::MemberKey{group_id, member_id});
  }

  // Deletes the targets that have no member, and the target epoch.
  static void add_target_tombstones(RecordBuffer& out, const typename Traits::Group& group) {
    for (const auto& [id, target] : group.targets()) {
      if (group.find(id) == nullptr) out.add_tombstone(typename Traits::TargetKey{group.id(), id});
    }
    out.add_tombstone(typename Traits::TargetEpochKey{group.id()});
  }

  // The member `member_id` takes over the assignments of a static member, at epoch 0.
  static void add_takeover(RecordBuffer& out, const typename Traits::Member& replaced, std::string_view member_id) {
    Traits::add_member_target(out, replaced.group.id(), member_id, replaced.group.target_of(replaced.id).get());
    typename Traits::Current current = replaced.current;
    current.epoch = current.previous_epoch = 0;
    add_current_assignment(out, replaced.group.id(), member_id, current);
  }
};

}  // namespace pelton::broker::modern
