// Replaces a file so that a power loss leaves its old or its new contents (docs/design/recovery.md#replacing-a-file).
//
// The function waits for the disk, so a running shard leaves it to a file thread.
#pragma once

#include <string>
#include <string_view>

#include "reactor/core/file_system.h"

namespace pelton::storage {

// Writes and syncs path + ".tmp", and then renames it to `path`. The caller syncs the directory if the old contents
// must not return. A failed call may be repeated, because each call syncs a new file.
Status replace_file_synced(FileSystem& files, const std::string& path, std::string_view text);

}  // namespace pelton::storage
