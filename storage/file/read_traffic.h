// The state that decides how far the checks of a segment run ahead of a reader (docs/design/verifier.md#reading-ahead).
//
// Bytes that are loaded early help only if the reader returns before they are evicted, and they delay every other
// reader of the disk. Both depend on how much the others read in the meantime, so all shards count that together.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace pelton::storage {

// It counts the bytes that readers get while the rest of their segment has yet to be checked. Any shard may add to it.
using ReadTraffic = std::atomic<uint64_t>;

// The latest readers of one segment. A read belongs to the reader whose last slice it continues.
class SegmentReaders {
 public:
  struct Pace {
    bool returns_soon = false;  // Its next slice is worth loading now.
    uint64_t progress = 0;      // It has read this much of the segment.
    uint64_t ahead_bytes = 0;   // It is so quick that this much should be in flight, if that exceeds a slice.
  };

  // Records the read of the bytes from `begin` to `end`. A repeated read changes nothing.
  Pace note(uint64_t begin, uint64_t end, uint64_t now_ns, ReadTraffic& traffic);

 private:
  // More readers than this keep a disk busy without reading ahead.
  static constexpr size_t kMaxReaders = 16;

  struct Reader {
    uint64_t begin = 0;
    uint64_t end = 0;
    uint64_t read_ns = 0;
    uint64_t first_traffic = 0;
    uint64_t last_traffic = 0;
    Pace pace;
  };

  std::vector<Reader> readers_;
};

}  // namespace pelton::storage
