// Committing offsets.
#include <algorithm>

#include "broker/coordinator/group/group_coordinator.h"
#include "broker/coordinator/runtime/java_string.h"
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

ErrorCode GroupCoordinator::check_commit(const OffsetCommit& commit) const {
  const Group* group = find_group(commit.group_id);
  if (!group) {
    if (commit.generation < 0) return ErrorCode::kNone;  // Replaying the commit creates a simple group.
    bool client_knows = commit.producer || commit.version >= kGroupNotFoundFrom;
    return client_knows ? ErrorCode::kGroupIdNotFound : ErrorCode::kIllegalGeneration;
  }
  Committer committer = committer_of(commit);
  ErrorCode error = group->validate_offset_commit(committer);
  for (const OffsetCommitPartition& partition : commit.partitions) {
    if (error != ErrorCode::kNone) break;
    if (metadata_too_large(partition, config_)) continue;
    error = group->validate_partition_commit(committer, partition.topic_id, partition.partition);
  }
  return error;
}

ErrorCode GroupCoordinator::commit_offsets(const OffsetCommit& commit,
                                           coordinator::Continuation& then) {
  ErrorCode error = check_commit(commit);
  if (error != ErrorCode::kNone) return error;
  // A transactional commit comes from a producer, so it does not show that the member is alive.
  if (ClassicGroup* group = commit.producer ? nullptr : groups_.find(commit.group_id))
    groups_.keep_alive(*group, commit.member_id);
  if (committed_offsets_.full() || !memory_admits(commit)) return ErrorCode::kCoordinatorLoadInProgress;
  if (!add_commit_records(commit)) {
    records_.clear();
    log_limit(Limit::kCoordinatorBatch, commit.group_id);
    return ErrorCode::kUnknownServerError;
  }
  if (commit.producer && !records_.empty()) {
    writer_.write_transactional(records_, *commit.producer, then);
  } else {
    writer_.write(records_, coordinator::Replay::kYes, &then);
  }
  records_.clear();
  return ErrorCode::kNone;
}

void GroupCoordinator::complete_transaction(const coordinator::Marker& marker, coordinator::Continuation& then) {
  verifier_.on_marker(marker);
  writer_.write_marker(marker, then);
}

// Commits that replace what is there are welcome also when memory is short. One open transaction at a time may
// replace each offset in this way.
bool GroupCoordinator::memory_admits(const OffsetCommit& commit) {
  size_t bytes = 0;
  for (const OffsetCommitPartition& partition : commit.partitions) {
    size_t metadata = partition.metadata.value_or("").size();
    const CommittedOffset* present =
        offsets_.find(commit.group_id, partition.topic, partition.partition);
    if (present == nullptr ||
        (commit.producer && offsets_.has_pending(commit.group_id, partition.topic, partition.partition))) {
      bytes += OffsetStore::bytes_of({}) + metadata;
    } else {
      bytes += metadata - std::min(metadata, present->metadata.size());
    }
  }
  return memory_.admits(bytes);
}

// False: more than one batch can hold.
bool GroupCoordinator::add_commit_records(const OffsetCommit& commit) {
  int64_t now = environment_.wall_ms();
  size_t allowed_bytes = kCommitBaseBytes;
  records_.clear();
  for (const OffsetCommitPartition& partition : commit.partitions) {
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
    add_offset_commit(records_, commit.group_id, partition.topic, partition.partition, offset);
    allowed_bytes += kCommitBytesPerPartition + metadata.size();
    if (records_.payload_bytes() > allowed_bytes || !writer_.fits(records_)) return false;
  }
  return true;
}

}  // namespace pelton::broker::group
