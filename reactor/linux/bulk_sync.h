// The two ways to sync a long list of files and directories (docs/design/storage.md#shared-syncs).
#pragma once

#include <functional>
#include <memory>
#include <span>
#include <string>

#include "reactor/core/file_system.h"

namespace pelton::posix {

// Implements FileSystem::for_each_in_parallel.
void for_each_in_parallel(size_t count, const std::function<void(size_t)>& work);

// Implements FileSystem::sync_paths. Several threads use `files` at once. Only the fdatasync or fsync of each path
// counts. For a long list, a syncfs first writes everything in one journal commit, and its result is ignored.
Status sync_in_parallel(FileSystem& files, std::span<const SyncPath> paths);

// Implements FileSystem::open_file_system_sync for ext4 and XFS.
std::unique_ptr<FileSystemSync> open_syncfs(FileSystem& files, const std::string& file);

}  // namespace pelton::posix
