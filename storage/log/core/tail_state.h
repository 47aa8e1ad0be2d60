// What a log keeps about the writes of its tail (storage/log/write/log_tail.h).
#pragma once

#include <cstdint>

namespace pelton::storage {

struct TailState {
  int64_t goal = 0;              // The file end has to reach this offset.
  int64_t awaited_goal = 0;      // Somebody waits until it has reached this one.
  uint64_t paused_until_ns = 0;  // No batch joins the tail before this time.
  uint32_t due_bytes = 0;        // A tail of this size is written without a request.
  bool stuck = false;            // The last write has failed, and is going to be repeated.
};

}  // namespace pelton::storage
