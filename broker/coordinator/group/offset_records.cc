#include "broker/coordinator/group/offset_records.h"

#include "proto/messages/offset_records.h"

namespace pelton::broker::group {

namespace {

constexpr int16_t kOffsetCommitVersion = 4;
// This is the only version with an expiry time.
constexpr int16_t kOffsetCommitExpiryVersion = 1;

}  // namespace

void add_offset_commit(RecordBuffer& records, std::string_view group_id, std::string_view topic, int32_t partition,
                       const CommittedOffset& offset) {
  proto::OffsetCommitValue value{.offset = offset.offset,
                                 .leader_epoch = offset.leader_epoch,
                                 .metadata = offset.metadata,
                                 .commit_timestamp = offset.commit_timestamp,
                                 .expire_timestamp = -1,
                                 .topic_id = {}};
  int16_t version = kOffsetCommitVersion;
  if (offset.expire_timestamp) {
    value.expire_timestamp = *offset.expire_timestamp;
    version = kOffsetCommitExpiryVersion;
  } else {
    value.topic_id = offset.topic_id;
  }
  records.add(proto::OffsetCommitKey{.group = group_id, .topic = topic, .partition = partition}, value, version);
}

void add_offset_tombstone(RecordBuffer& records, std::string_view group_id, std::string_view topic, int32_t partition) {
  records.add_tombstone(proto::OffsetCommitKey{.group = group_id, .topic = topic, .partition = partition});
}

}  // namespace pelton::broker::group
