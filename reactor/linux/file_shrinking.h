// Frees the blocks of a deleted file a few at a time, where no reader can notice that (docs/design/disk-scheduler.md).
#pragma once

#include <cstdint>

namespace pelton::posix {

// Implements FileSystem::shrink_unlinked. With `avoid_cachestat`, it behaves as it does before Linux 6.5.
uint64_t shrink_unlinked(int file, uint64_t bytes, bool avoid_cachestat = false);

}  // namespace pelton::posix
