// Tells the reads of different disks apart, so that each disk can have its own queue. No call waits for a disk.
#pragma once

#include <cstdint>
#include <string_view>

namespace pelton {

// Returns the device of the file's file system, or 0 if the descriptor is not open.
uint64_t disk_id_of_file(int file);
// The device of a path is unknown until the path has been looked up. The directory two levels up stands for it, which
// for a file of a partition is its log directory.
uint64_t disk_id_of_path(std::string_view path);

}  // namespace pelton
