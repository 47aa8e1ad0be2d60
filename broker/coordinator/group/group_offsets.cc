// Committing offsets.
#include <algorithm>
#include <utility>
#include <vector>

#include "broker/coordinator/group/group_coordinator.h"
#include "broker/coordinator/runtime/java_string.h"
#include "broker/coordinator/runtime/stepped_batch.h"
#include "broker/core/common/limit_log.h"

namespace pelton::broker::group {

using proto::ErrorCode;

namespace {

constexpr int16_t kGroupNotFoundFrom = 9;
// Every record repeats the group id, which the request names once. These bound the bytes that the shard has to compress
// for one commit, not counting the metadata of its offsets.
constexpr size_t kCommitBaseBytes = size_t{4} << 20;
constexpr size_t kCommitBytesPerPartition = 512;

Committer committer_of(const OffsetCommit& commit) {
  return {.member_id = commit.member_id,
          .instance_id = commit.instance_id,
          .generation = commit.generation,
          .version = commit.version,
          .transactional = commit.producer.has_value()};
}

bool metadata_too_large(const OffsetCommitPartition& partition, const GroupConfig& config) {
  auto longest = static_cast<size_t>(config.offset_metadata_max_bytes);
  return partition.metadata && partition.metadata->size() > longest && utf16_length(*partition.metadata) > longest;
}

}  // namespace

ErrorCode GroupCoordinator::check_committer(const OffsetCommit& commit) const {
  const Group* group = find_group(commit.group_id);
  if (!group) {
    if (commit.generation < 0) return ErrorCode::kNone;  // Replaying the commit creates a simple group.
    bool client_knows = commit.producer || commit.version >= kGroupNotFoundFrom;
    return client_knows ? ErrorCode::kGroupIdNotFound : ErrorCode::kIllegalGeneration;
  }
  return group->validate_offset_commit(committer_of(commit));
}

std::optional<ErrorCode> GroupCoordinator::check_partitions(const OffsetCommit& commit, CommitProgress& progress,
                                                            WorkStep* step) const {
  const Group* group = find_group(commit.group_id);
  const Committer committer = committer_of(commit);
  for (; group != nullptr && progress.checked < commit.partitions.size(); ++progress.checked) {
    if (step != nullptr && step->must_yield()) return std::nullopt;
    const OffsetCommitPartition& partition = commit.partitions[progress.checked];
    if (metadata_too_large(partition, config_)) continue;
    ErrorCode error = group->validate_partition_commit(committer, partition.topic_id, partition.partition);
    if (error != ErrorCode::kNone) return error;
  }
  return ErrorCode::kNone;
}

ErrorCode GroupCoordinator::commit_offsets(const OffsetCommit& commit,
                                           coordinator::Continuation& then) {
  if (commit.producer) finish_tasks_of(commit.producer->id);
  tasks().finish(commit.group_id);
  ErrorCode error = check_committer(commit);
  if (error != ErrorCode::kNone) return error;
  // A transactional commit comes from a producer, so it does not show that the member is alive.
  if (ClassicGroup* group = commit.producer ? nullptr : groups_.find(commit.group_id))
    groups_.keep_alive(*group, commit.member_id);
  if (committed_offsets_.full()) return ErrorCode::kCoordinatorLoadInProgress;

  CommitProgress progress{.now_ms = environment_.wall_ms(), .allowed_bytes = kCommitBaseBytes};
  WorkStep step(environment_.budget());
  records_.clear();
  // The verification of a transaction holds only until this call returns.
  std::optional<ErrorCode> prepared = prepare_commit(commit, progress, records_, commit.producer ? nullptr : &step);
  if (!prepared) {
    commit_in_steps(commit, progress, then);
    return ErrorCode::kNone;
  }
  if (*prepared != ErrorCode::kNone) {
    records_.clear();
    return *prepared;
  }
  if (commit.producer && !records_.empty()) {
    writer_.write_transactional(records_, *commit.producer, then);
  } else {
    writer_.write(records_, coordinator::Replay::kYes, &then);
  }
  records_.clear();
  return ErrorCode::kNone;
}

void GroupCoordinator::commit_in_steps(const OffsetCommit& commit, CommitProgress progress,
                                       coordinator::Continuation& then) {
  // A buffer that grows copies all its records in one step. Few records are larger than this.
  constexpr size_t kReservedRecordBytes = 192;
  records_.reserve(commit.partitions.size(), commit.partitions.size() * kReservedRecordBytes);
  auto write = [this, commit, progress, batch = coordinator::SteppedBatch(std::exchange(records_, {})),
                &then](WorkStep& step) mutable {
    // After its last record, this checks only the memory limit.
    std::optional<ErrorCode> error = prepare_commit(commit, progress, batch.records(), &step);
    if (!error || (*error == ErrorCode::kNone && !batch.encode(step))) return false;
    // A timeout may have removed the member since the first step.
    if (*error == ErrorCode::kNone) error = check_committer(commit);
    if (*error != ErrorCode::kNone) {
      then.done(*error);
    } else if (batch.write(writer_, *this, then)) {
      // The replay is a task of its own, because the request may end before it.
      auto replay_rest = [this, rest = std::move(batch)](WorkStep& next) mutable { return rest.replay(*this, next); };
      tasks().defer(environment_.budget(), commit.group_id, std::move(replay_rest));
    }
    return true;
  };
  tasks().defer(environment_.budget(), commit.group_id, std::move(write), &then);
}

void GroupCoordinator::finish_tasks_of(int64_t producer_id) {
  const GroupOffsets* pending = tasks().empty() ? nullptr : offsets_.pending_of(producer_id);
  if (pending == nullptr) return;
  std::vector<std::string> group_ids;  // A task may remove pending offsets.
  for (const auto& [group_id, topics] : *pending) group_ids.push_back(group_id);
  for (const std::string& group_id : group_ids) tasks().finish(group_id);
}

void GroupCoordinator::complete_transaction(const coordinator::Marker& marker, coordinator::Continuation& then) {
  finish_tasks_of(marker.producer_id);
  verifier_.on_marker(marker);
  writer_.write_marker(marker, then);
}

// Commits that replace what is there are welcome also when memory is short. One open transaction at a time may
// replace each offset in this way.
size_t GroupCoordinator::memory_growth(const OffsetCommit& commit, const OffsetCommitPartition& partition) const {
  size_t metadata = partition.metadata.value_or("").size();
  const CommittedOffset* present = offsets_.find(commit.group_id, partition.topic, partition.partition);
  if (present == nullptr ||
      (commit.producer && offsets_.has_pending(commit.group_id, partition.topic, partition.partition))) {
    return OffsetStore::bytes_of({}) + metadata;
  }
  return metadata - std::min(metadata, present->metadata.size());
}

std::optional<ErrorCode> GroupCoordinator::prepare_commit(const OffsetCommit& commit, CommitProgress& progress,
                                                          RecordBuffer& records, WorkStep* step) {
  if (auto checked = check_partitions(commit, progress, step); checked != ErrorCode::kNone) return checked;
  const int64_t now = progress.now_ms;
  for (; progress.next < commit.partitions.size(); ++progress.next) {
    if (step != nullptr && step->must_yield()) return std::nullopt;
    const OffsetCommitPartition& partition = commit.partitions[progress.next];
    progress.growth += memory_growth(commit, partition);
    std::string_view metadata = partition.metadata.value_or("");
    if (metadata_too_large(partition, config_)) {
      *partition.error_code = proto::wire(ErrorCode::kOffsetMetadataTooLarge);
      continue;
    }
    *partition.error_code = proto::wire(ErrorCode::kNone);
    CommittedOffset offset{.offset = partition.offset,
                           .leader_epoch = partition.leader_epoch,
                           .metadata = std::string(metadata),
                           .commit_timestamp = now,
                           .expire_timestamp = {},
                           .topic_id = partition.topic_id};
    if (commit.retention_ms != -1)
      offset.expire_timestamp = now + std::min(commit.retention_ms, INT64_MAX - now);
    add_offset_commit(records, commit.group_id, partition.topic, partition.partition, offset);
    progress.allowed_bytes += kCommitBytesPerPartition + metadata.size();
    if (records.payload_bytes() > progress.allowed_bytes || !writer_.fits(records)) {
      log_limit(Limit::kCoordinatorBatch, commit.group_id);
      return ErrorCode::kUnknownServerError;
    }
  }
  // A group without offsets counts as new even if it has joined, because a join takes little memory.
  const bool is_new = offsets_.find(commit.group_id) == nullptr;
  return memory_.admits(progress.growth, is_new) ? ErrorCode::kNone : ErrorCode::kCoordinatorLoadInProgress;
}

}  // namespace pelton::broker::group
