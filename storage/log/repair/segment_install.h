// Puts the files of a SegmentSplice into a running log. Both functions run on the log's shard.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>

#include "storage/log/core/log.h"

namespace pelton::storage {

struct SegmentInstall {
  enum class Replay : uint8_t { kUnchanged, kDue, kNotNeeded };

  int64_t base_offset = 0;
  uint64_t size = 0;
  bool fills_gap = false;
  bool sets_bytes_aside = false;       // The name of their file has to be durable before the old segment goes.
  std::optional<int64_t> obsolete;     // This segment has no records, and would overlap the new one.
  Replay replay = Replay::kUnchanged;  // It specifies what becomes of the segment's kReplaySuffix file.
};

// Returns whether the closed segments below `end_offset` can be replaced now, and otherwise starts what is missing.
bool prepare_install(Log::Parts& log, int64_t end_offset);

// Readers use the new segment at once. `done` runs when its name is durable, unless the log has been destroyed. After
// an error the log fails instead, because its segments no longer describe the files.
void install_segment(Log::Parts& log, const SegmentInstall& install, std::move_only_function<void()> done);

}  // namespace pelton::storage
