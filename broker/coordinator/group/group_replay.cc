// Replaying the records of __consumer_offsets.
#include <string>
#include <utility>

#include "broker/coordinator/group/group_coordinator.h"
#include "broker/coordinator/group_type/record_reading.h"
#include "proto/messages/offset_records.h"
#include "proto/wire/wire.h"
#include "reactor/base/log.h"

namespace pelton::broker::group {

bool GroupCoordinator::replay(const coordinator::ReplayedRecord& record) {
  if (record.key.size() < sizeof(int16_t)) return false;
  auto type = load_be<int16_t>(record.key.data());
  if (type == proto::OffsetCommitKey::kRecordType || type == proto::LegacyOffsetCommitKey::kRecordType)
    return replay_offset(record, type);
  for (GroupProtocol* protocol : protocols_) {
    if (protocol->owns_record(type)) return protocol->replay(record, type);
  }
  if (record.value && !std::exchange(warned_of_unknown_type_, true)) {
    log_warn("A partition of __consumer_offsets has records of an unknown kind of group (record type {} at offset {}). "
             "That group state is preserved but not used; committed offsets still apply",
             type, record.offset);
  }
  note_foreign_record(record);
  return true;
}

void GroupCoordinator::before_write(const coordinator::ReplayedRecord& record) {
  proto::Arena arena(record_arena_limit(record));
  proto::WireReader in(record.key, arena);
  int16_t type = in.read_i16();
  if (type != proto::OffsetCommitKey::kRecordType && type != proto::LegacyOffsetCommitKey::kRecordType) {
    proto::GroupMetadataKey key;  // Every key starts with the group id, which is the only field of this one.
    if (read_message(key, in, 0)) before_group_change(key.group, record.offset);
    return;
  }
  proto::OffsetCommitKey key;
  if (!read_message(key, in, 0)) return;
  if (record.value && !find_group(key.group)) before_group_change(key.group, record.offset);
  // An offset of a transaction changes nothing before its marker.
  if (record.producer_id < 0) committed_offsets_.before_change(key.group, key.topic, key.partition, record.offset);
}

void GroupCoordinator::note_foreign_record(const coordinator::ReplayedRecord& record) {
  proto::Arena arena(record_arena_limit(record));
  proto::WireReader in(record.key.subspan(sizeof(int16_t)), arena);
  proto::GroupMetadataKey key;  // Every key starts with the group id, which is the only field of this one.
  if (!read_message(key, in, 0)) return;
  auto group = foreign_keys_.try_emplace(std::string(key.group)).first;
  std::string bytes(record.key.begin(), record.key.end());
  if (record.value) {
    group->second.insert(std::move(bytes));
    return;
  }
  group->second.erase(bytes);
  if (group->second.empty()) foreign_keys_.erase(group);
}

bool GroupCoordinator::replay_offset(const coordinator::ReplayedRecord& record, int16_t type) {
  proto::Arena arena(record_arena_limit(record));
  proto::WireReader in(record.key.subspan(sizeof(int16_t)), arena);
  proto::OffsetCommitKey key;  // types 0 and 1 have the same fields
  if (!read_message(key, in, 0)) return false;
  if (!record.value) {
    offsets_.remove(key.group, key.topic, key.partition);
    return true;
  }
  CommittedOffset offset;
  offset.record_offset = record.offset;
  if (type == proto::LegacyOffsetCommitKey::kRecordType) {
    proto::LegacyOffsetCommitValue value;
    if (!read_record_value(value, *record.value, arena)) return false;
    offset.offset = value.offset;
    offset.metadata = value.metadata;
    offset.commit_timestamp = value.commit_timestamp;
  } else {
    proto::OffsetCommitValue value;
    if (!read_record_value(value, *record.value, arena)) return false;
    offset.offset = value.offset;
    offset.leader_epoch = value.leader_epoch;
    offset.metadata = value.metadata;
    offset.commit_timestamp = value.commit_timestamp;
    if (value.expire_timestamp >= 0) offset.expire_timestamp = value.expire_timestamp;
    offset.topic_id = value.topic_id;
  }
  // A commit without members makes a simple group: empty, without a protocol type.
  if (!find_group(key.group)) groups_.put(key.group);
  if (record.producer_id >= 0) {
    offsets_.put_pending(record.producer_id, key.group, key.topic, key.partition,
                         std::move(offset));
  } else {
    offsets_.put(key.group, key.topic, key.partition, std::move(offset));
  }
  return true;
}

void GroupCoordinator::replay_transaction_end(int64_t producer_id, bool committed) {
  offsets_.end_transaction(producer_id, committed);
}

}  // namespace pelton::broker::group
