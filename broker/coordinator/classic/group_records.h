// The records of classic groups in __consumer_offsets, as Apache Kafka 4.4 writes them: GroupMetadata value 3.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "broker/coordinator/classic/classic_group.h"
#include "broker/coordinator/runtime/record_buffer.h"

namespace pelton::broker::group {

using coordinator::RecordBuffer;

// Encodes a group's record member by member, as a batch for RecordWriter::write_ahead(). Call measure() for all
// members, then begin(), add() for all members, and finish(). The group must not change meanwhile.
class GroupRecordEncoder {
 public:
  GroupRecordEncoder(const ClassicGroup& group, Blob ClassicMember::*assignment);

  void measure(const ClassicMember& member);
  void begin();
  void add(const ClassicMember& member);
  std::vector<uint8_t> finish();
  Bytes key() const { return head_.key(0); }

 private:
  const ClassicGroup& group_;
  Blob ClassicMember::*assignment_;
  RecordBuffer head_;  // It is the record without members.
  size_t member_bytes_ = 0;
  std::vector<uint8_t> batch_;
};

// A group as it is, with the assignment each member has.
void add_group_metadata(RecordBuffer& records, const ClassicGroup& group);
// A group that was just created.
void add_new_group(RecordBuffer& records, const ClassicGroup& group);
void add_group_tombstone(RecordBuffer& records, std::string_view group_id);

}  // namespace pelton::broker::group
