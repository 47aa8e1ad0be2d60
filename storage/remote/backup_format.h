// The object from which a single node is restored: <prefix>pelton-backup/<id of __remote_log_metadata>.
//
// It uses the protocol's non-compact types: int16 version 2, the header, any number of entries, and the CRC-32C of all
// that. An entry is an int8 type followed by a metadata record as bytes (0), the first four fields of a BackupPartition
// (1) or a BackupOffset (2). A partition's BackupSegments (3) follow it, and its latest LeaderEpochEntry (4) ends that
// list. The fields are in the order of their declarations. Version 1 lacks `started_ms` and the last two types.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/base/result.h"
#include "reactor/base/uuid.h"
#include "storage/format/leader_epochs.h"

namespace pelton::storage {

inline constexpr std::string_view kBackupFolder = "pelton-backup/";
inline constexpr size_t kMaxBackupBytes = 1 << 30;
// Every backup has at least this size, and these bytes include its header.
inline constexpr size_t kBackupHeaderBytes = 192;
// The last backup before an accepted loss in the metadata log stays under its key with this suffix.
inline constexpr std::string_view kBackupBeforeLossSuffix = ".before-loss";
// A backup with records that its successor lacks stays under its key with this suffix and a time in milliseconds.
// Later uploads belong to another history.
inline constexpr std::string_view kBackupUntilSuffix = ".until-";

struct BackupHeader {
  std::string_view cluster_id;
  int32_t node_id = 0;
  int64_t time_ms = 0;
  int64_t started_ms = -1;  // The writer's process began at this time. It is -1 in version 1.
};

// A remote segment that the log uses from the end of the previous one, or from its start.
struct BackupSegment {
  static constexpr uint32_t kGap = 0;  // The loss of these offsets has been accepted.
  // Together with the offsets, a part of the id is enough to identify a segment.
  static uint32_t tag_of(Uuid id) { return load_be<uint32_t>(id.bytes.data()) | 1U; }

  uint32_t tag = kGap;
  int64_t end_offset = 0;  // It is exclusive.
};

struct BackupPartition {
  Uuid topic_id;
  int32_t index = 0;
  int64_t start_offset = 0;
  int64_t end_offset = 0;
  std::vector<BackupSegment> segments{};
  std::optional<LeaderEpochEntry> latest_epoch{};  // Without it, the list only shows how far segments reach.
};

// A committed offset of a group.
struct BackupOffset {
  int32_t coordinator = 0;  // This partition of __consumer_offsets holds the group.
  std::string_view group;
  Uuid topic_id;
  int32_t index = 0;
  int64_t offset = 0;
  int32_t leader_epoch = -1;
  std::string_view metadata;
};

class BackupEncoder {
 public:
  explicit BackupEncoder(const BackupHeader& header);

  void add_metadata_record(Bytes value);
  void add(const BackupPartition& partition);
  // These two belong to the last partition that was added. A list that is not ended is incomplete.
  void add(const BackupSegment& segment);
  void end_segments(LeaderEpochEntry latest_epoch);
  void add(const BackupOffset& offset);
  // Returns the size that finish() would give.
  [[nodiscard]] size_t size() const { return bytes_.size() + sizeof crc_; }
  std::vector<uint8_t> finish();

 private:
  template <class Write>
  void append(size_t variable_bytes, Write write);

  std::vector<uint8_t> bytes_;
  uint32_t crc_ = 0;
};

// Its views point into the decoded bytes.
struct Backup {
  BackupHeader header;
  std::vector<Bytes> metadata_records;
  std::vector<BackupPartition> partitions;
  std::vector<BackupOffset> offsets;
};

Result<Backup, std::string> decode_backup(Bytes bytes);
// Reads the beginning of a backup, without its checksum.
std::optional<BackupHeader> peek_backup_header(Bytes bytes);

}  // namespace pelton::storage
