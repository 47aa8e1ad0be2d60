// What the upload of a closed segment to an object store needs (LogTiering::prepare_upload).
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "storage/file/open_file.h"
#include "storage/format/leader_epochs.h"
#include "storage/log/core/log.h"
#include "storage/log/core/log_tiering.h"

namespace pelton::storage {

// It does not refer to the log, and may outlive it.
struct SegmentUpload {
  static constexpr size_t kIndexes = 5;

  ClosedSegment segment;
  int64_t max_timestamp_ms = -1;         // For records without timestamps, it is the file's modification time.
  std::vector<LeaderEpochEntry> epochs;  // The first one begins at the segment's base offset.
  std::shared_ptr<OpenFile> file;
  uint32_t file_crc = 0;  // It covers all bytes of the file, as they were verified.
  // These are the offset index, time index, producer snapshot, leader epoch checkpoint and transaction index, in
  // Apache Kafka's formats. The last is empty if the segment aborts no transaction.
  std::array<std::vector<uint8_t>, kIndexes> indexes;
};

}  // namespace pelton::storage
