// Keeps files that recovery would otherwise destroy, under names that Pelton and Apache Kafka both ignore. An existing
// file is never replaced, and only the operator deletes these files, apart from those of keep_truncated().
//
// Owner shard: the log's. Blocking.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "reactor/core/file_system.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

// A version number that is further than this above a known one is taken for damage, not for a future format.
inline constexpr int kMaxVersionsAhead = 13;

// Copies the bytes from `begin` up to `end` to the position `at` of another file.
Status copy_range(FileSystem& files, FileFd from, uint64_t begin, uint64_t end, FileFd to, uint64_t at);
// Renames a segment's .log file.
Status keep_segment(FileSystem& files, const std::string& path);
// Makes a durable copy of a segment's .log file, unless an earlier call has.
Status keep_copy(FileSystem& files, const std::string& path);
// Copies the segment's bytes from `position` on to a new file, and makes that file durable.
Status keep_tail(FileSystem& files, Segment& segment, uint64_t position);

// The bytes of a segment file from a position on.
struct SegmentTail {
  std::string path;
  uint64_t position = 0;
};
// Copies the first 256 MiB of the batches that a truncation removes to one file whose name begins with `stem`, and
// returns its path for the caller to sync, or an empty string. A partition keeps its 4 newest files with committed
// batches and 4 others. It logs the outcome, because the truncation has to go ahead in any case.
std::string keep_truncated(FileSystem& files, const std::string& stem, std::span<const SegmentTail> removed,
                           bool committed, int64_t now_ms);

// Renames a file that Pelton is about to rebuild although newer software wrote it, and logs that.
Status keep_newer(FileSystem& files, const std::string& path);
// Calls keep_newer() if the file exists and begins with a 16-bit version above `known_version`.
Status keep_if_newer(FileSystem& files, const std::string& path, int16_t known_version);

}  // namespace pelton::storage
