#include "broker/coordinator/classic/group_records.h"

#include <array>
#include <cstddef>
#include <span>
#include <utility>
#include <vector>

#include "proto/messages/offset_records.h"
#include "proto/records/batch.h"
#include "proto/wire/varint.h"

namespace pelton::broker::group {
namespace {

// The last version that is not flexible: what Kafka writes until a tagged field needs more.
constexpr int16_t kGroupMetadataVersion = 3;

using StoredMember = proto::GroupMetadataValue::MemberMetadata;

StoredMember stored_member(const ClassicGroup& group, const ClassicMember& member, Bytes assignment) {
  return {.member_id = member.id(),
          .group_instance_id = member.instance_id,
          .client_id = member.client_id,
          .client_host = member.client_host,
          .rebalance_timeout = member.rebalance_timeout_ms,
          .session_timeout = member.session_timeout_ms,
          .subscription = member.metadata(group.protocol_name().value_or("")),
          .assignment = assignment};
}

void add_group(RecordBuffer& records, const ClassicGroup& group, std::span<StoredMember> members) {
  proto::GroupMetadataValue value;
  if (group.protocol_type()) value.protocol_type = *group.protocol_type();
  value.generation = group.generation();
  value.protocol = group.protocol_name();
  value.leader = group.leader();
  value.current_state_timestamp = group.state_timestamp().value_or(-1);
  value.members = members;
  records.add(proto::GroupMetadataKey{.group = group.id()}, value, kGroupMetadataVersion);
}

// The codec encodes only whole values. A member's bytes are those of a value with only that member, after this prefix.
size_t blank_value_bytes() { return proto::GroupMetadataValue().size(kGroupMetadataVersion); }

void append_varint(std::vector<uint8_t>& out, size_t value) {
  std::array<uint8_t, 10> bytes{};
  out.insert(out.end(), bytes.data(), proto::put_varint(bytes.data(), static_cast<int32_t>(value)));
}

}  // namespace

GroupRecordEncoder::GroupRecordEncoder(const ClassicGroup& group, Blob ClassicMember::*assignment)
    : group_(group), assignment_(assignment) {
  add_group(head_, group, {});
}

void GroupRecordEncoder::measure(const ClassicMember& member) {
  StoredMember stored = stored_member(group_, member, member.*assignment_);
  const proto::GroupMetadataValue alone{.members = {&stored, 1}};
  member_bytes_ += alone.size(kGroupMetadataVersion) - blank_value_bytes();
}

// The layout is that of proto::append_record(), which needs the whole value at once.
void GroupRecordEncoder::begin() {
  const Bytes head = head_.value(0).value();
  std::vector<uint8_t> fields(3);  // The attributes, the timestamp delta and the offset delta are 0.
  append_varint(fields, key().size());
  fields.insert(fields.end(), key().begin(), key().end());
  append_varint(fields, head.size() + member_bytes_);
  fields.insert(fields.end(), head.begin(), head.end());
  // The value ends with the array of members, whose length is therefore the last field of the head.
  store_be(&fields[fields.size() - sizeof(int32_t)], static_cast<int32_t>(group_.members().size()));

  batch_.reserve(proto::kBatchHeaderSize + head_.batch_bytes() + member_bytes_ + blank_value_bytes());
  batch_.resize(proto::kBatchHeaderSize);
  append_varint(batch_, fields.size() + member_bytes_ + 1);  // finish() adds the last byte.
  batch_.insert(batch_.end(), fields.begin(), fields.end());
}

void GroupRecordEncoder::add(const ClassicMember& member) {
  StoredMember stored = stored_member(group_, member, member.*assignment_);
  const proto::GroupMetadataValue alone{.members = {&stored, 1}};
  const size_t at = batch_.size();
  batch_.resize(at + alone.size(kGroupMetadataVersion));
  proto::WireWriter out(MutableBytes(batch_).subspan(at));
  alone.encode(out, kGroupMetadataVersion);
  const auto prefix = batch_.begin() + static_cast<std::ptrdiff_t>(at);
  batch_.erase(prefix, prefix + static_cast<std::ptrdiff_t>(blank_value_bytes()));
}

std::vector<uint8_t> GroupRecordEncoder::finish() {
  append_varint(batch_, 0);  // The record has no headers.
  return std::move(batch_);
}

void add_group_metadata(RecordBuffer& records, const ClassicGroup& group) {
  std::vector<StoredMember> members;
  members.reserve(group.members().size());
  for (const auto& [id, member] : group.members()) members.push_back(stored_member(group, *member, member->assignment));
  add_group(records, group, members);
}

void add_new_group(RecordBuffer& records, const ClassicGroup& group) {
  proto::GroupMetadataValue value;
  value.generation = 0;
  value.protocol = std::nullopt;
  value.leader = std::nullopt;
  value.current_state_timestamp = group.state_timestamp().value_or(-1);
  records.add(proto::GroupMetadataKey{.group = group.id()}, value, kGroupMetadataVersion);
}

void add_group_tombstone(RecordBuffer& records, std::string_view group_id) {
  records.add_tombstone(proto::GroupMetadataKey{.group = group_id});
}

}  // namespace pelton::broker::group
