#include "storage/remote/metadata_snapshot.h"

#include <algorithm>
#include <cstddef>

#include "proto/records/crc32c.h"
#include "proto/wire/wire.h"

namespace pelton::storage {
namespace {

constexpr int16_t kMetadataSnapshotVersion = 1;

template <class Write>
void append_fields(std::vector<uint8_t>& bytes, size_t variable_bytes, Write write) {
  constexpr size_t kMaxFixedBytes = 64;
  const size_t start = bytes.size();
  bytes.resize(start + kMaxFixedBytes + variable_bytes);
  proto::WireWriter out(MutableBytes(bytes).subspan(start));
  write(out);
  bytes.resize(start + out.written());
}

int32_t count_segments(const MetadataSnapshot::Section& section) {
  return section.skipped_segments +
         static_cast<int32_t>(section.segments.finished().size() + section.segments.unfinished().size());
}

std::vector<uint8_t> encode_segments(const RemotePartition& partition, const RemoteSegments& segments) {
  std::vector<uint8_t> bytes;
  for (const RemoteSegments::Ordered* group : {&segments.finished(), &segments.unfinished()}) {
    for (const RemoteSegment* segment : *group) {
      RemoteSegment added = *segment;
      added.state = RemoteState::kCopyStarted;
      const std::vector<uint8_t> record = encode_remote_record(partition, added);
      append_fields(bytes, record.size(), [&](proto::WireWriter& out) {
        out.write_i8(static_cast<int8_t>(segment->state));
        out.write_bytes(false, record);
      });
    }
  }
  return bytes;
}

bool decode_segments(proto::WireReader& in, RemoteSegments& segments) {
  while (in.left() > 0) {
    const auto state = static_cast<RemoteState>(in.read_i8());
    auto record = decode_remote_record(in.read_bytes(false)).value_or(std::nullopt);
    if (!in.ok() || !record || !segments.apply(record->segment)) return false;
    record->segment.state = state;
    if (state != RemoteState::kCopyStarted && !segments.apply(record->segment)) return false;
  }
  return true;
}

bool decode_section(proto::WireReader& in, const MetadataSnapshot::Filter& wanted, MetadataSnapshot& snapshot) {
  const RemotePartition partition{std::string(in.read_string(false)), in.read_uuid(), in.read_i32()};
  const auto [at, is_new] = snapshot.sections.try_emplace({partition.topic_id, partition.index});
  MetadataSnapshot::Section& section = at->second;
  section.topic = partition.topic;
  section.first_offset = in.read_i64();
  section.next_offset = in.read_i64();
  section.segments.raise_deleted_end(in.read_i64());
  const int32_t count = in.read_i32();
  proto::WireReader segments(in.read_bytes(false), in.arena());
  if (!in.ok() || !is_new || !partition.is_valid() || count < 0 || section.first_offset < 0 ||
      section.next_offset <= section.first_offset || section.next_offset > snapshot.last_batch.next_offset)
    return false;
  if (wanted(at->first)) return decode_segments(segments, section.segments) && count_segments(section) == count;
  section.skipped_segments = count;
  return true;
}

}  // namespace

void MetadataSnapshot::apply(int64_t offset, const RemoteRecord& record) {
  const auto [at, is_new] = sections.try_emplace({record.partition.topic_id, record.partition.index});
  Section& section = at->second;
  if (is_new) section.first_offset = offset;
  section.next_offset = offset + 1;
  section.topic = record.partition.topic;
  section.segments.apply(record.segment);
}

int64_t MetadataSnapshot::due_offset() const {
  constexpr int64_t kEntriesPerRecord = 8;
  int64_t entries = 0;
  for (const auto& [key, section] : sections) entries += int64_t{1} + count_segments(section);
  return last_batch.next_offset + std::max(kMinSnapshotRecords, entries / kEntriesPerRecord);
}

std::vector<uint8_t> encode_metadata_snapshot(const MetadataSnapshot& snapshot) {
  std::vector<uint8_t> bytes;
  append_fields(bytes, 0, [&](proto::WireWriter& out) {
    out.write_i16(kMetadataSnapshotVersion);
    out.write_uuid(snapshot.topic_id);
    out.write_i64(snapshot.last_batch.base_offset);
    out.write_i64(snapshot.last_batch.next_offset);
    out.write_i32(snapshot.last_batch.leader_epoch);
    out.write_u32(snapshot.last_batch.crc);
  });
  for (const auto& entry : snapshot.sections) {
    const MetadataSnapshot::Section& section = entry.second;
    const RemotePartition partition{section.topic, entry.first.first, entry.first.second};
    const std::vector<uint8_t> segments = encode_segments(partition, section.segments);
    append_fields(bytes, partition.topic.size() + segments.size(), [&](proto::WireWriter& out) {
      out.write_string(false, partition.topic);
      out.write_uuid(partition.topic_id);
      out.write_i32(partition.index);
      out.write_i64(section.first_offset);
      out.write_i64(section.next_offset);
      out.write_i64(section.segments.deleted_end());
      out.write_i32(count_segments(section));
      out.write_bytes(false, segments);
    });
  }
  const uint32_t crc = proto::crc32c(bytes);
  append_fields(bytes, 0, [crc](proto::WireWriter& out) { out.write_u32(crc); });
  return bytes;
}

std::optional<MetadataSnapshot> decode_metadata_snapshot(Bytes bytes, const MetadataSnapshot::Filter& wanted) {
  if (bytes.size() < sizeof(uint32_t)) return std::nullopt;
  const Bytes content = bytes.first(bytes.size() - sizeof(uint32_t));
  if (proto::crc32c(content) != load_be<uint32_t>(&bytes[content.size()])) return std::nullopt;
  proto::Arena arena(0);
  proto::WireReader in(content, arena);
  if (in.read_i16() != kMetadataSnapshotVersion) return std::nullopt;
  MetadataSnapshot snapshot;
  snapshot.topic_id = in.read_uuid();
  snapshot.last_batch = {in.read_i64(), in.read_i64(), in.read_i32(), in.read_u32()};
  const MetadataBatchId& batch = snapshot.last_batch;
  if (!in.ok() || batch.base_offset < 0 || batch.next_offset <= batch.base_offset) return std::nullopt;
  while (in.left() > 0) {
    if (!decode_section(in, wanted, snapshot)) return std::nullopt;
  }
  return snapshot;
}

}  // namespace pelton::storage
