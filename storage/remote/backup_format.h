// The object from which a single node is restored: <prefix>pelton-backup/<id of __remote_log_metadata>.
//
// It uses the protocol's non-compact types: int16 version 1, the header, any number of entries, and the CRC-32C of all
// that. An entry is an int8 type followed by a metadata record as bytes (0), a BackupPartition (1) or a BackupOffset
// (2). The fields are in the order of their declarations.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/base/result.h"
#include "reactor/base/uuid.h"

namespace pelton::storage {

inline constexpr std::string_view kBackupFolder = "pelton-backup/";
inline constexpr size_t kMaxBackupBytes = 1 << 30;

struct BackupHeader {
  std::string_view cluster_id;
  int32_t node_id = 0;
  int64_t time_ms = 0;
};

struct BackupPartition {
  Uuid topic_id;
  int32_t index = 0;
  int64_t start_offset = 0;
  int64_t end_offset = 0;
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

}  // namespace pelton::storage
