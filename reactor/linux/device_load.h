// Tells from the kernel's counters what a block device is doing, whoever has asked for it.
#pragma once

#include <cstdint>
#include <optional>

namespace pelton::posix {

// Returns whether the requests that the device has completed since the thread's previous sample formed a queue of at
// least 2 on average. A sample is taken at most twice a second, and counts for 3 s. A device that hangs or has no
// counters is not busy.
bool is_device_busy(uint64_t device, uint64_t now_ns);

// Returns the bytes of all reads and writes that the device has completed, if it has counters.
std::optional<uint64_t> device_bytes(uint64_t device);

}  // namespace pelton::posix
