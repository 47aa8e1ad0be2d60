#include "storage/segment/whole_batches.h"

#include <algorithm>
#include <cerrno>
#include <string>

#include "storage/file/batch_reader.h"
#include "storage/segment/segment.h"

namespace pelton::storage {

std::optional<int64_t> trim_to_whole_batches(FileSystem& files, FileSlice& slice) {
  Segment& segment = slice.pin.segment();
  const std::string index_path = segment.path(kOffsetIndexSuffix);
  const uint64_t end = slice.position + slice.length;
  // The batch of the last index entry may be the one that is cut, and the entry before it then starts a whole one.
  uint64_t from = end;
  for (int attempt = 0; attempt < 2 && from > slice.position; ++attempt) {
    const auto entry = segment.offset_index().last_before(index_path, from);
    if (!entry && entry.error().code != EBADMSG) return std::nullopt;
    from = std::max(slice.position, entry && *entry ? (*entry)->position : 0);
    HeaderReader headers(files, slice.file, from, end);
    std::optional<int64_t> next_offset;
    uint64_t boundary = from;
    ReadStep step = headers.next();
    for (; step == ReadStep::kBatch; step = headers.next()) {
      next_offset = headers.header().next_offset();
      boundary = headers.position() + headers.size();
    }
    if (step == ReadStep::kFailed) return std::nullopt;
    if (!next_offset) continue;
    if (boundary < slice.position + slice.first_batch_bytes) return std::nullopt;
    slice.length = static_cast<uint32_t>(boundary - slice.position);
    return next_offset;
  }
  return std::nullopt;
}

}  // namespace pelton::storage
