// Tells from the kernel's counters whether a block device is working through a queue, whoever has filled it.
#pragma once

#include <cstdint>

namespace pelton::posix {

// Returns whether the requests that the device has completed since the thread's previous sample formed a queue of at
// least 2 on average. A sample is taken at most twice a second, and counts for 3 s. A device that hangs or has no
// counters is not busy.
bool is_device_busy(uint64_t device, uint64_t now_ns);

}  // namespace pelton::posix
