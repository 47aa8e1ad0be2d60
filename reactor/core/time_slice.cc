#include "reactor/core/time_slice.h"

#include <sched.h>
#include <sys/syscall.h>
#include <unistd.h>

namespace pelton {
namespace {

// The default is at least 0.7 ms.
constexpr uint64_t kShortSliceNs = 200'000;

// This is the first version of `struct sched_attr` (sched_setattr(2)), which glibc declares only since 2.41.
struct SchedulingAttributes {
  uint32_t size;
  uint32_t policy;
  uint64_t flags;
  int32_t nice;
  uint32_t priority;
  uint64_t runtime_ns;
  uint64_t deadline_ns;
  uint64_t period_ns;
};

}  // namespace

void request_time_slice(TimeSlice slice) {
  SchedulingAttributes attributes{};
  if (::syscall(SYS_sched_getattr, 0, &attributes, sizeof attributes, 0) != 0) return;
  if (attributes.policy != SCHED_OTHER) return;
  attributes.runtime_ns = slice == TimeSlice::kShort ? kShortSliceNs : 0;
  (void)::syscall(SYS_sched_setattr, 0, &attributes, 0);
}

}  // namespace pelton
