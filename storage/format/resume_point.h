// A resume point holds the state that a recovery would have built at one place of a log, so that it can start there.
// See "Resume points" in docs/design/recovery.md.
//
// The file is big-endian. It has an int16 version 0, a uint32 CRC-32C of all that follows, and then the members of
// ResumePoint in their order. Every number is an int64, and a list or a byte string follows its int64 length. The
// last list is omitted if it is empty, because release 0.5.0 ignores a point that has it.
//
// The functions that take a FileSystem block. All functions run on any thread.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/core/file_system.h"
#include "storage/format/leader_epochs.h"
#include "storage/format/time_index.h"

namespace pelton::storage {

// Identifies the content of a file by a range near the end of the part that matters.
struct FileSample {
  uint64_t begin = 0;
  uint64_t end = 0;
  uint32_t checksum = 0;

  // Samples the last page of the first `size` bytes. ENODATA means that the file is shorter.
  static Result<FileSample> take(FileSystem& files, const std::string& path, uint64_t size);
  // Returns false if the file is missing, too short, unreadable or different.
  [[nodiscard]] bool matches(FileSystem& files, const std::string& path) const;
};

// The entries of an index up to the point.
struct IndexPrefix {
  FileSample stored;               // It ends where the entries in the index file end.
  std::vector<uint8_t> unwritten;  // These entries follow them, and were still in memory.
};

// The checksum_of_aborts() of a transaction index that is right for the first `bytes` of its segment.
struct SegmentChecksum {
  int64_t segment_base = 0;
  uint64_t bytes = 0;
  uint32_t checksum = 0;
};

struct ResumePoint {
  [[nodiscard]] std::optional<uint32_t> aborts_checksum(int64_t base, uint64_t bytes) const;

  int64_t offset = 0;
  int64_t segment_base = 0;
  uint64_t position = 0;
  FileSample last_header;  // It belongs to the batch that ends at `position`, and is empty at the start of a segment.
  uint64_t bytes_since_index_entry = 0;
  TimeIndexEntry largest_timestamp;
  TimeIndexEntry last_time_entry;
  std::array<IndexPrefix, 3> indexes;  // Their order is that of Segment::kIndexSuffixes.
  std::vector<LeaderEpochEntry> epochs;
  std::vector<uint8_t> producer_snapshot;
  std::vector<SegmentChecksum> aborts_checksums;  // Their segments ascend.
};

std::vector<uint8_t> encode_resume_point(const ResumePoint& point);
// Returns nullopt for damaged bytes and for another version.
std::optional<ResumePoint> decode_resume_point(Bytes bytes);

}  // namespace pelton::storage
