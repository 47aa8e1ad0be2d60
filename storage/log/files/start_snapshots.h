// The producer snapshot at the oldest local segment of a tiered log is the only local record of the transactions that
// began in the object store. Without it, a recovery would forget that they were aborted.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "reactor/core/file_system.h"

namespace pelton::storage {

// Writes and syncs a valid snapshot at each of these consecutive segments after the first. The caller syncs the
// directory. It blocks.
Status secure_start_snapshots(FileSystem& files, const std::string& directory, std::span<const int64_t> bases);

}  // namespace pelton::storage
