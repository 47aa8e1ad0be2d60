#include "storage/remote/backup_format.h"

#include <utility>

#include "proto/records/crc32c.h"
#include "proto/wire/wire.h"

namespace pelton::storage {
namespace {

constexpr int16_t kBackupVersion = 2;
enum BackupEntry : int8_t { kMetadataEntry, kPartitionEntry, kOffsetEntry, kSegmentEntry, kSegmentsEndEntry };

std::optional<BackupHeader> read_backup_header(proto::WireReader& in) {
  const int16_t version = in.read_i16();
  if (version < 1 || version > kBackupVersion) return std::nullopt;
  return BackupHeader{in.read_string(false), in.read_i32(), in.read_i64(), version > 1 ? in.read_i64() : -1};
}

bool read_backup_segment(proto::WireReader& in, BackupPartition& partition) {
  const int64_t start = partition.segments.empty() ? partition.start_offset : partition.segments.back().end_offset;
  partition.segments.push_back({static_cast<uint32_t>(in.read_i32()), in.read_i64()});
  return partition.segments.back().end_offset > start;
}

bool read_backup_entry(proto::WireReader& in, Backup& backup) {
  switch (in.read_i8()) {
    case kMetadataEntry:
      backup.metadata_records.push_back(in.read_bytes(false));
      return true;
    case kPartitionEntry:
      backup.partitions.push_back({in.read_uuid(), in.read_i32(), in.read_i64(), in.read_i64()});
      return backup.partitions.back().start_offset >= 0 &&
             backup.partitions.back().start_offset <= backup.partitions.back().end_offset;
    case kOffsetEntry:
      backup.offsets.push_back({in.read_i32(), in.read_string(false), in.read_uuid(), in.read_i32(), in.read_i64(),
                                in.read_i32(), in.read_string(false)});
      return true;
    case kSegmentEntry:
      return !backup.partitions.empty() && read_backup_segment(in, backup.partitions.back());
    case kSegmentsEndEntry:
      if (backup.partitions.empty()) return false;
      backup.partitions.back().latest_epoch = LeaderEpochEntry{in.read_i32(), in.read_i64()};
      return true;
    default:
      return false;
  }
}

}  // namespace

template <class Write>
void BackupEncoder::append(size_t variable_bytes, Write write) {
  constexpr size_t kMaxFixedBytes = 64;
  const size_t start = bytes_.size();
  bytes_.resize(start + kMaxFixedBytes + variable_bytes);
  proto::WireWriter out(MutableBytes(bytes_).subspan(start));
  write(out);
  bytes_.resize(start + out.written());
  crc_ = proto::crc32c_extend(crc_, Bytes(bytes_).subspan(start));
}

BackupEncoder::BackupEncoder(const BackupHeader& header) {
  append(header.cluster_id.size(), [&](proto::WireWriter& out) {
    out.write_i16(kBackupVersion);
    out.write_string(false, header.cluster_id);
    out.write_i32(header.node_id);
    out.write_i64(header.time_ms);
    out.write_i64(header.started_ms);
  });
}

void BackupEncoder::add_metadata_record(Bytes value) {
  append(value.size(), [&](proto::WireWriter& out) {
    out.write_i8(kMetadataEntry);
    out.write_bytes(false, value);
  });
}

void BackupEncoder::add(const BackupPartition& partition) {
  append(0, [&](proto::WireWriter& out) {
    out.write_i8(kPartitionEntry);
    out.write_uuid(partition.topic_id);
    out.write_i32(partition.index);
    out.write_i64(partition.start_offset);
    out.write_i64(partition.end_offset);
  });
}

void BackupEncoder::add(const BackupSegment& segment) {
  append(0, [&](proto::WireWriter& out) {
    out.write_i8(kSegmentEntry);
    out.write_u32(segment.tag);
    out.write_i64(segment.end_offset);
  });
}

void BackupEncoder::end_segments(LeaderEpochEntry latest_epoch) {
  append(0, [&](proto::WireWriter& out) {
    out.write_i8(kSegmentsEndEntry);
    out.write_i32(latest_epoch.epoch);
    out.write_i64(latest_epoch.start_offset);
  });
}

void BackupEncoder::add(const BackupOffset& offset) {
  append(offset.group.size() + offset.metadata.size(), [&](proto::WireWriter& out) {
    out.write_i8(kOffsetEntry);
    out.write_i32(offset.coordinator);
    out.write_string(false, offset.group);
    out.write_uuid(offset.topic_id);
    out.write_i32(offset.index);
    out.write_i64(offset.offset);
    out.write_i32(offset.leader_epoch);
    out.write_string(false, offset.metadata);
  });
}

std::vector<uint8_t> BackupEncoder::finish() {
  append(0, [this](proto::WireWriter& out) { out.write_u32(crc_); });
  return std::move(bytes_);
}

Result<Backup, std::string> decode_backup(Bytes bytes) {
  if (bytes.size() < sizeof kBackupVersion + sizeof(uint32_t)) return std::unexpected("it is too short");
  const Bytes content = bytes.first(bytes.size() - sizeof(uint32_t));
  if (proto::crc32c(content) != load_be<uint32_t>(&bytes[content.size()])) {
    return std::unexpected("its checksum is wrong");
  }
  proto::Arena arena(0);
  proto::WireReader in(content, arena);
  const std::optional<BackupHeader> header = read_backup_header(in);
  if (!header) return std::unexpected("a later version of Pelton wrote it");
  Backup backup;
  backup.header = *header;
  bool valid = true;
  while (valid && in.ok() && in.left() > 0) valid = read_backup_entry(in, backup);
  if (!valid || !in.ok()) return std::unexpected("it has an invalid entry");
  return backup;
}

std::optional<BackupHeader> peek_backup_header(Bytes bytes) {
  proto::Arena arena(0);
  proto::WireReader in(bytes, arena);
  const std::optional<BackupHeader> header = read_backup_header(in);
  return in.ok() ? header : std::nullopt;
}

}  // namespace pelton::storage
