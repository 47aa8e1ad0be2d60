// Since Linux 6.12, a thread that wakes preempts a running one that has a longer time slice. Otherwise it may wait for
// several milliseconds. The slice does not change a thread's share of the core.
#pragma once

#include <cstdint>

namespace pelton {

enum class TimeSlice : uint8_t {
  kDefault,
  kShort,  // Clients wait for the thread.
};

// Applies to the calling thread, and to the threads that it starts afterwards. It has no effect on older kernels, where
// it is forbidden, or if the operator has chosen a scheduling policy other than SCHED_OTHER.
void request_time_slice(TimeSlice slice);

}  // namespace pelton
