// The test that tells a failed disk from a bad sector or a full disk.
#pragma once

#include <string>

#include "reactor/core/file_system.h"

namespace pelton::storage {

// Returns whether both a read of meta.properties and a synced write of a new file fail with EIO or EROFS. It blocks,
// and writes nothing if the read succeeds.
bool has_disk_failed(FileSystem& files, const std::string& log_directory);

}  // namespace pelton::storage
