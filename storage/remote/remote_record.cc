#include "storage/remote/remote_record.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <utility>

#include "proto/messages/remote_log_records.h"
#include "proto/records/murmur2.h"
#include "proto/wire/wire.h"

namespace pelton::storage {
namespace {

using SegmentAdded = proto::RemoteLogSegmentMetadataRecord;
using SegmentUpdated = proto::RemoteLogSegmentMetadataUpdateRecord;

constexpr uint8_t kRemoteFrameVersion = 1;

// Adds the fields that both types of record have.
template <class Record>
std::vector<uint8_t> encode_framed(Record record, const RemotePartition& partition, const RemoteSegment& segment) {
  record.remote_log_segment_id = {{partition.topic, partition.topic_id, partition.index}, segment.id};
  record.broker_id = segment.broker_id;
  record.event_timestamp_ms = segment.event_timestamp_ms;
  if (!segment.custom_metadata.empty()) record.custom_metadata = Bytes(segment.custom_metadata);
  record.remote_log_segment_state = static_cast<int8_t>(segment.state);
  const std::array<uint8_t, 3> frame{kRemoteFrameVersion, Record::kRecordType, 0};
  std::vector<uint8_t> value(frame.size() + record.size(0));
  proto::WireWriter out(value);
  out.write_raw(frame);
  record.encode(out, 0);
  return value;
}

bool read_own_fields(const SegmentUpdated& /*record*/, const RemoteSegment& segment) {
  return segment.state > RemoteState::kCopyStarted && segment.state <= RemoteState::kDeleteFinished;
}

bool read_own_fields(const SegmentAdded& record, RemoteSegment& segment) {
  segment.start_offset = record.start_offset;
  segment.end_offset = record.end_offset;
  segment.max_timestamp_ms = record.max_timestamp_ms;
  segment.size_bytes = static_cast<uint32_t>(record.segment_size_in_bytes);
  segment.txn_index_empty = record.txn_index_empty;
  for (const auto& entry : record.segment_leader_epochs) segment.epochs.push_back({entry.leader_epoch, entry.offset});
  std::ranges::sort(segment.epochs, {}, &LeaderEpochEntry::epoch);
  return segment.state == RemoteState::kCopyStarted && segment.is_valid();
}

template <class Record>
Result<std::optional<RemoteRecord>, std::string> decode_message(proto::WireReader& in) {
  Record record;
  record.decode(in, 0);
  if (!in.ok() || in.left() > 0) return std::unexpected("the record is malformed");
  const auto& [name, topic_id, index] = record.remote_log_segment_id.topic_id_partition;
  RemoteRecord decoded;
  decoded.partition = {std::string(name), topic_id, index};
  RemoteSegment& segment = decoded.segment;
  segment.id = record.remote_log_segment_id.id;
  segment.broker_id = record.broker_id;
  segment.event_timestamp_ms = record.event_timestamp_ms;
  segment.state = static_cast<RemoteState>(record.remote_log_segment_state);
  if (const auto& custom = record.custom_metadata) segment.custom_metadata.assign(custom->begin(), custom->end());
  if (!decoded.partition.is_valid() || !read_own_fields(record, segment))
    return std::unexpected("a value of the record is out of range");
  return decoded;
}

}  // namespace

std::vector<uint8_t> encode_remote_record(const RemotePartition& partition, const RemoteSegment& segment) {
  if (segment.state != RemoteState::kCopyStarted) return encode_framed(SegmentUpdated{}, partition, segment);
  std::vector<SegmentAdded::SegmentLeaderEpochEntry> epochs;
  epochs.reserve(segment.epochs.size());
  for (const LeaderEpochEntry& entry : segment.epochs) epochs.push_back({entry.epoch, entry.start_offset});
  const SegmentAdded record{.start_offset = segment.start_offset,
                            .end_offset = segment.end_offset,
                            .max_timestamp_ms = segment.max_timestamp_ms,
                            .segment_leader_epochs = epochs,
                            .segment_size_in_bytes = static_cast<int32_t>(segment.size_bytes),
                            .txn_index_empty = segment.txn_index_empty};
  return encode_framed(record, partition, segment);
}

Result<std::optional<RemoteRecord>, std::string> decode_remote_record(std::span<const uint8_t> value) {
  proto::Arena arena(proto::Arena::limit_for(value.size()));
  proto::WireReader in(value, arena);
  const uint32_t frame_version = in.read_uvarint();
  const uint32_t type = in.read_uvarint();
  const uint32_t version = in.read_uvarint();
  if (!in.ok() || frame_version != kRemoteFrameVersion) return std::unexpected("the record has no valid frame");
  if (type == SegmentAdded::kRecordType && version == 0) return decode_message<SegmentAdded>(in);
  if (type == SegmentUpdated::kRecordType && version == 0) return decode_message<SegmentUpdated>(in);
  if (type == proto::RemotePartitionDeleteMetadataRecord::kRecordType) return std::nullopt;
  return std::unexpected(fmt::format("version {} of record type {} is unknown", version, type));
}

// The hashed key is Java's Objects.hash() of the id's low half, its high half and the index.
int32_t remote_metadata_partition(Uuid topic_id, int32_t index, int32_t metadata_partitions) {
  const auto word = [&](size_t at) { return load_be<uint32_t>(&topic_id.bytes[4 * at]); };
  uint32_t hash = 1;
  for (uint32_t part : {word(2) ^ word(3), word(0) ^ word(1), static_cast<uint32_t>(index)}) hash = 31 * hash + part;
  std::array<uint8_t, sizeof hash> key{};
  store_be(key.data(), hash);
  return (proto::murmur2(as_text(key)) & INT32_MAX) % metadata_partitions;
}

}  // namespace pelton::storage
