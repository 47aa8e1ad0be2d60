// Syncs a long list of files and directories at startup or shutdown.
//
// Only the fdatasync or fsync of each path counts. syncfs proves nothing about one file: it does not reach a FUSE
// server, it hides writeback errors on overlayfs, and Linux 6.1 returns 0 from it on a file system that has been shut
// down. It is called first for a long list only because it writes everything in one journal commit, which leaves
// little work for the calls that follow.
#pragma once

#include <span>

#include "reactor/core/file_system.h"

namespace pelton::posix {

// Implements FileSystem::sync_paths. Several threads use `files` at once.
Status sync_in_parallel(FileSystem& files, std::span<const SyncPath> paths);

}  // namespace pelton::posix
