// The disk reserve of a log directory: plain files that hold blocks and inodes for the operations that free space on a
// full disk. There are several files so that the reserve holds several inodes and can be released in parts. Apache
// Kafka ignores plain files in a log directory, but refuses unknown subdirectories.
//
// These functions keep no state and may wait for the disk. Only one thread at a time may call them for a directory.
#pragma once

#include <string>

#include "reactor/base/result.h"
#include "reactor/core/file_system.h"

namespace pelton::storage {

inline constexpr int kReserveFiles = 16;

// Returns whether the error means that the file system or the quota has no blocks or no inodes left.
bool is_out_of_space(SysError error);

// Creates and extends the first `count` files of the reserve. After an error, the reserve keeps what it has taken.
Status fill_reserve(FileSystem& files, const std::string& directory, int count);
// Removes all but the first `keep` files of the reserve.
void release_reserve(FileSystem& files, const std::string& directory, int keep);
// Returns how many files of the reserve exist, up to the first missing one.
int count_reserve(FileSystem& files, const std::string& directory);

// Returns whether a few small files cannot be written. It tries to, because statvfs does not show a user's quota.
bool is_disk_full(FileSystem& files, const std::string& directory);

}  // namespace pelton::storage
