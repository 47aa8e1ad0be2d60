// PartialReads counts the records of reads that end before the readable end of a partition.
//
// Such a read ends at a byte limit, and its last offset is unknown without reading its batches. The reader's next fetch
// reveals that offset, so the records are counted then. If the reader seeks instead, or too many others lag in the same
// partition, the count is estimated from the average record size.
//
// The estimate is only the fallback, because it is far off when record sizes vary.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "storage/file/log_types.h"

namespace pelton::storage {
class Log;
}

namespace pelton::broker {

class PartialReads {
 public:
  struct Read {
    uint64_t reader = 0;  // The id of the connection, which stays the same when it migrates.
    storage::LogPosition start;
    uint32_t bytes = 0;
    bool partial = false;
  };

  // Notes a read, partial or not. Returns the number of records in earlier partial reads that it settles.
  uint64_t note(const storage::Log& log, const Read& read) {
    return pending_.empty() && !read.partial ? 0 : update(log, read);
  }

 private:
  static constexpr size_t kMaxReaders = 16;

  uint64_t update(const storage::Log& log, const Read& read);

  std::vector<Read> pending_;  // The oldest comes first.
};

}  // namespace pelton::broker
