// How far a share group has consumed one partition, and the lag (KIP-1226) that follows from it. It is a plain value.
#pragma once

#include <algorithm>
#include <cstdint>

namespace pelton::broker::share {

struct ShareProgress {
  // Returns false until the partition's leader has stored a start offset and a count.
  [[nodiscard]] bool known() const { return start_offset >= 0 && delivery_complete_count >= 0; }
  // The progress must be known. An administrator can set a start offset beyond the end, which is no lag.
  [[nodiscard]] int64_t lag(int64_t end_offset) const {
    return std::max<int64_t>(std::max(end_offset, start_offset) - start_offset - delivery_complete_count, 0);
  }

  int64_t start_offset = -1;
  int32_t delivery_complete_count = -1;
};

}  // namespace pelton::broker::share
