// Finds out whether a file system discards freed blocks only after the next commit of its journal.
#pragma once

#include <cstdint>
#include <string_view>

namespace pelton::posix {

// Returns whether `mountinfo`, in the format of proc_pid_mountinfo(5), has the option `discard` for this device.
bool is_mounted_with_discard(std::string_view mountinfo, uint64_t device);
// The device holds ext4 or XFS. Each thread asks the kernel once.
bool defers_discards(uint64_t device);

}  // namespace pelton::posix
