// TimestampSearch: one segment's share of a lookup by time: the bytes in which the record may be. Found and
// pinned by the log's owner; the search itself reads the file and decompresses batches, and may run on
// another thread (large or compressed batches take their time).
//
// Lifetime: the file system's; the pin keeps the file open and its bytes in place.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "proto/compression/compression.h"
#include "reactor/base/result.h"
#include "storage/file/file_slice.h"
#include "storage/file/log_types.h"

namespace pelton::storage {

struct TimestampSearch {
  struct Limits {
    size_t headers;     // of batches that are looked at
    size_t batch;       // bytes of a batch that is opened
    size_t output;      // decompressed bytes of one batch
  };
  static constexpr Limits kNoLimits{SIZE_MAX, SIZE_MAX, size_t{1} << 30};

  // nullopt: the limits do not allow it. Offset -1: no such record here. Errors: EBADMSG, what lies there are no
  // batches; others are the disk's.
  Result<std::optional<TimestampOffset>> run(const Limits& limits, proto::CodecContexts* contexts) const;

  // A worker of the pool must not wait for the disk, so a long search alternates between these two calls.
  // prefetch() blocks. It moves `position` past a bounded number of batches. If the next batch may hold the record, it
  // brings that batch into the page cache and sets `prefetched_bytes`. Errors are those of run().
  Status prefetch();
  // Searches that batch like run(), and moves `position` past it.
  Result<std::optional<TimestampOffset>> run_prefetched(proto::CodecContexts* contexts);

  // Narrows the search to a copy of the first batch that may hold the record, or to nothing. `files` reads the tail.
  Status copy_first_candidate();

  FileSystem* files = nullptr;
  FileFd file = -1;
  SegmentPin pin;
  int64_t segment_end = -1;  // The lookup resumes at this offset, because a merge may change the segments meanwhile.
  uint64_t position = 0;
  uint64_t end = 0;
  uint32_t prefetched_bytes = 0;
  std::vector<uint8_t> copy;  // If it is not empty, it has the bytes from `position` to `end`.
  int64_t timestamp = 0;    // the first record at or after it,
  int64_t from_offset = 0;  // and not before this offset
};

}  // namespace pelton::storage
