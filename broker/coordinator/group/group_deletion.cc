// Deleting groups, and single offsets of groups, on request.
#include <algorithm>
#include <span>
#include <string>
#include <vector>

#include "broker/coordinator/group/group_coordinator.h"

namespace pelton::broker::group {

using proto::ErrorCode;

namespace {

void add_tombstones(RecordBuffer& records, std::string_view group_id, const TopicOffsets& topics) {
  for (const auto& [topic, partitions] : topics) {
    for (const auto& [partition, offset] : partitions)
      add_offset_tombstone(records, group_id, topic, partition);
  }
}

}  // namespace

ErrorCode GroupCoordinator::delete_group(std::string_view group_id) {
  const Group* group = find_group(group_id);
  if (!group) return ErrorCode::kGroupIdNotFound;
  const share_group::Group* share = share_groups_.find(group_id);
  if (share != nullptr ? !share_groups_.is_unused(*share) : !group->empty()) return ErrorCode::kNonEmptyGroup;
  if (ErrorCode error = writer_.write_error(); error != ErrorCode::kNone) return error;
  records_.clear();
  if (const TopicOffsets* topics = offsets_.find(group_id))
    add_tombstones(records_, group_id, *topics);
  // Replaying a tombstone takes the offset of open transactions, too.
  offsets_.for_each_pending(group_id, [&](const TopicOffsets& topics) {
    add_tombstones(records_, group_id, topics);
  });
  // The group last: what a crash leaves of it can be deleted again.
  group->add_tombstones(records_);
  bool written = writer_.write_each(records_);
  records_.clear();
  return written ? ErrorCode::kNone : ErrorCode::kUnknownServerError;
}

void GroupCoordinator::delete_group_and_state(std::string_view group_id, coordinator::Continuation& then) {
  auto finish = [this, id = std::string(group_id), &then](const share_group::Status& status,
                                                          std::span<const share_group::PartitionCall> calls) {
    auto failed = std::ranges::find_if(calls, [](const auto& call) { return call.result.error != ErrorCode::kNone; });
    ErrorCode error = failed != calls.end() ? failed->result.error : status.error;
    if (error == ErrorCode::kNone) error = delete_group(id);
    return error == ErrorCode::kNone ? writer_.after_pending(then) : then.done(error);
  };
  const share_group::Group* share = share_groups_.find(group_id);
  if (share == nullptr) return finish({}, {});
  std::vector<Uuid> topic_ids;
  for (const auto& [id, name] : share->state_partitions().topic_names()) topic_ids.push_back(id);
  share_groups_.delete_state(group_id, topic_ids, std::move(finish));
}

ErrorCode GroupCoordinator::delete_offsets(std::string_view group_id,
                                           std::span<const OffsetDeletePartition> partitions) {
  const Group* group = find_group(group_id);
  if (!group) return ErrorCode::kGroupIdNotFound;
  if (ErrorCode error = group->validate_offset_delete(); error != ErrorCode::kNone) return error;
  if (ErrorCode error = writer_.write_error(); error != ErrorCode::kNone) return error;
  records_.clear();
  for (const OffsetDeletePartition& partition : partitions) {
    if (group->subscribed_to(partition.topic)) {
      *partition.error_code = proto::wire(ErrorCode::kGroupSubscribedToTopic);
      continue;
    }
    *partition.error_code = proto::wire(ErrorCode::kNone);
    bool has_offset =
        offsets_.find(group_id, partition.topic, partition.partition) != nullptr ||
        offsets_.has_pending(group_id, partition.topic, partition.partition);
    if (has_offset) add_offset_tombstone(records_, group_id, partition.topic, partition.partition);
  }
  bool written = writer_.write_each(records_);
  records_.clear();
  return written ? ErrorCode::kNone : ErrorCode::kUnknownServerError;
}

}  // namespace pelton::broker::group
