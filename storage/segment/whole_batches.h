// Finds the last batch boundary in a slice, for a reader that continues after it.
#pragma once

#include <cstdint>
#include <optional>

#include "reactor/core/file_system.h"
#include "storage/file/file_slice.h"

namespace pelton::storage {

// Shortens a slice of a local segment to its whole batches, and returns the offset after the last one. If the headers
// cannot be followed, it returns nothing and leaves the slice as it is. This is a lookup (cold_read.h).
std::optional<int64_t> trim_to_whole_batches(FileSystem& files, FileSlice& slice);

}  // namespace pelton::storage
