// The one rule that keeps the broker's background work from taking the disk space of other partitions
// (docs/design/replicas.md#disk-space).
#pragma once

#include <algorithm>
#include <cerrno>
#include <cstdint>
#include <optional>
#include <string>

#include "reactor/base/result.h"
#include "reactor/core/file_system.h"

namespace pelton::storage {

// Returns how many bytes a job leaves free if it starts with this space. A job may always take half of the free space,
// so that small ones succeed on a nearly full disk.
constexpr uint64_t headroom_bytes(const FileSystemSpace& space) {
  constexpr uint64_t kMaxHeadroomBytes = uint64_t{1} << 30;
  return std::min({space.total_bytes / 10, kMaxHeadroomBytes, space.usable_bytes / 2});
}

// SpaceLimit applies the rule to the writes of one job. One worker thread at a time uses the object.
class SpaceLimit {
 public:
  // Fails with ENOSPC if writing `bytes` more would cut into the headroom, which the first call sets. A file system
  // that does not report its space has no limit.
  Status admit(FileSystem& files, const std::string& directory, uint64_t bytes) {
    const Result<FileSystemSpace> space = files.space(directory);
    if (!space || space->total_bytes == 0) return {};
    if (!headroom_) headroom_ = headroom_bytes(*space);
    return space->usable_bytes >= *headroom_ + bytes ? Status() : sys_error(ENOSPC);
  }

 private:
  std::optional<uint64_t> headroom_;
};

}  // namespace pelton::storage
