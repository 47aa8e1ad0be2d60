// Deleting groups, and single offsets of groups, on request.
#include <algorithm>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "broker/coordinator/group/group_coordinator.h"
#include "broker/coordinator/group/tombstone_batch.h"

namespace pelton::broker::group {

using proto::ErrorCode;

namespace {

void add_tombstones(RecordBuffer& records, std::string_view group_id, const TopicOffsets& topics) {
  for (const auto& [topic, partitions] : topics) {
    for (const auto& [partition, offset] : partitions)
      add_offset_tombstone(records, group_id, topic, partition);
  }
}

// Up to this size, the tombstones of a group and of its offsets are written in one step.
constexpr size_t kMaxOffsetsDeletedAtOnce = 128;

size_t count_offsets(const TopicOffsets* topics) {
  size_t count = 0;
  if (topics == nullptr) return count;
  for (const auto& [topic, partitions] : *topics) count += partitions.size();
  return count;
}

// Adds tombstones from `cursor` on, and returns whether it has reached the end of the group's offsets.
bool collect_tombstones(const OffsetStore& offsets, std::string_view group_id, OffsetCursor& cursor,
                        TombstoneBatch& batch, WorkStep& step) {
  return offsets.visit_from(group_id, cursor, [&](std::string_view topic, int32_t partition, const CommittedOffset&) {
    if (batch.full() || step.must_yield()) {
      cursor = {std::string(topic), partition};
      return false;
    }
    add_offset_tombstone(batch.records(), group_id, topic, partition);
    return true;
  });
}

}  // namespace

bool GroupCoordinator::write_tombstones() {
  bool written = writer_.write_each(records_);
  records_.clear();
  return written;
}

bool GroupCoordinator::remove_offsets(std::string_view group_id, OffsetCursor& cursor, WorkStep& step,
                                      const OffsetFilter& filter) {
  auto visit = [&](std::string_view topic, int32_t partition, const CommittedOffset& offset) {
    if (step.must_yield()) {
      cursor = {std::string(topic), partition};
      return false;
    }
    if (filter(topic, partition, offset)) {
      add_offset_tombstone(records_, group_id, topic, partition);
      step.add_cost(kTombstoneCost);
    }
    return true;
  };
  records_.clear();
  const bool ended = offsets_.visit_from(group_id, cursor, visit);
  write_tombstones();
  return ended;
}

ErrorCode GroupCoordinator::check_deletion(std::string_view group_id) const {
  const Group* group = find_group(group_id);
  if (!group) return ErrorCode::kGroupIdNotFound;
  const share_group::Group* share = share_groups_.find(group_id);
  if (share != nullptr ? !share_groups_.is_unused(*share) : !group->empty()) return ErrorCode::kNonEmptyGroup;
  return writer_.write_error();
}

ErrorCode GroupCoordinator::delete_group(std::string_view group_id) {
  tasks().finish(group_id);
  ErrorCode error = check_deletion(group_id);
  return error == ErrorCode::kNone ? write_deletion(group_id) : error;
}

ErrorCode GroupCoordinator::write_deletion(std::string_view group_id) {
  records_.clear();
  if (const TopicOffsets* topics = offsets_.find(group_id))
    add_tombstones(records_, group_id, *topics);
  // Replaying a tombstone takes the offset of open transactions, too.
  offsets_.for_each_pending(group_id, [&](const TopicOffsets& topics) {
    add_tombstones(records_, group_id, topics);
  });
  // The group last: what a crash leaves of it can be deleted again.
  if (const Group* group = find_group(group_id)) group->add_tombstones(records_);
  return write_tombstones() ? ErrorCode::kNone : ErrorCode::kUnknownServerError;
}

void GroupCoordinator::delete_group_and_state(std::string_view group_id, coordinator::Continuation& then) {
  tasks().finish(group_id);
  const share_group::Group* share = share_groups_.find(group_id);
  if (share == nullptr) {
    if (ErrorCode error = check_deletion(group_id); error != ErrorCode::kNone) return then.done(error);
    const bool at_once =
        count_offsets(offsets_.find(group_id)) <= environment_.budget().inline_limit(kMaxOffsetsDeletedAtOnce);
    auto remove = [this, id = std::string(group_id), cursor = OffsetCursor(), batch = TombstoneBatch(),
                   collected = at_once, &then](WorkStep& step) mutable {
      while (!collected || batch.sealed()) {
        if (!batch.sealed()) collected = collect_tombstones(offsets_, id, cursor, batch, step);
        if ((!collected && !batch.full()) || !batch.apply(writer_, *this, step)) return false;
      }
      ErrorCode error = write_deletion(id);
      error == ErrorCode::kNone ? writer_.after_pending(then) : then.done(error);
      return true;
    };
    return tasks().run(environment_.budget(), group_id, std::move(remove), &then);
  }
  auto finish = [this, id = std::string(group_id), &then](const share_group::Status& status,
                                                          std::span<const share_group::PartitionCall> calls) {
    auto failed = std::ranges::find_if(calls, [](const auto& call) { return call.result.error != ErrorCode::kNone; });
    ErrorCode error = failed != calls.end() ? failed->result.error : status.error;
    if (error == ErrorCode::kNone) error = delete_group(id);
    return error == ErrorCode::kNone ? writer_.after_pending(then) : then.done(error);
  };
  std::vector<Uuid> topic_ids;
  for (const auto& [id, name] : share->state_partitions().topic_names()) topic_ids.push_back(id);
  share_groups_.delete_state(group_id, topic_ids, std::move(finish));
}

ErrorCode GroupCoordinator::delete_offsets(std::string_view group_id, std::span<const OffsetDeletePartition> partitions,
                                           coordinator::Continuation& then) {
  tasks().finish(group_id);
  const Group* found = find_group(group_id);
  if (!found) return ErrorCode::kGroupIdNotFound;
  if (ErrorCode error = found->validate_offset_delete(); error != ErrorCode::kNone) return error;
  if (ErrorCode error = writer_.write_error(); error != ErrorCode::kNone) return error;

  auto remove = [this, group_id, partitions, batch = TombstoneBatch(), &then](WorkStep& step) mutable {
    const Group* group = find_group(group_id);
    for (; !partitions.empty(); partitions = partitions.subspan(1)) {
      if ((batch.full() && !batch.apply(writer_, *this, step)) || step.must_yield()) return false;
      const auto& [topic, partition, error_code] = partitions.front();
      const bool subscribed = group != nullptr && group->subscribed_to(topic);
      *error_code = proto::wire(subscribed ? ErrorCode::kGroupSubscribedToTopic : ErrorCode::kNone);
      if (subscribed) continue;
      if (!offsets_.find(group_id, topic, partition) && !offsets_.has_pending(group_id, topic, partition)) continue;
      add_offset_tombstone(batch.records(), group_id, topic, partition);
    }
    if (!batch.apply(writer_, *this, step)) return false;
    batch.failed() ? then.done(ErrorCode::kUnknownServerError) : writer_.after_pending(then);
    return true;
  };
  tasks().run(environment_.budget(), group_id, std::move(remove), &then);
  return ErrorCode::kNone;
}

}  // namespace pelton::broker::group
