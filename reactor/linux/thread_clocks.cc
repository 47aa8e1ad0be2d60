#include "reactor/linux/thread_clocks.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <optional>
#include <utility>

namespace pelton {
namespace {

// The file holds the time on a core, the time in the run queue, and the number of time slices. A kernel that does not
// count them writes zeros.
std::optional<uint64_t> read_run_queue_ns(int schedstat) {
  std::array<char, 64> text{};
  const ssize_t length = schedstat < 0 ? -1 : ::pread(schedstat, text.data(), text.size(), 0);
  if (length <= 0) return std::nullopt;
  const char* next = text.data();
  const char* const end = next + length;
  std::array<uint64_t, 3> fields{};
  for (uint64_t& field : fields) next = std::min(std::from_chars(next, end, field).ptr, end - 1) + 1;
  return fields[2] > 0 ? std::optional(fields[1]) : std::nullopt;
}

}  // namespace

ThreadClocks::~ThreadClocks() {
  if (schedstat_ >= 0) ::close(schedstat_);
}

// The CPU time in schedstat is only updated at ticks and context switches, so it comes from the thread's clock.
ThreadTimes ThreadClocks::read() {
  if (!std::exchange(opened_, true)) schedstat_ = ::open("/proc/thread-self/schedstat", O_RDONLY | O_CLOEXEC);
  timespec cpu{};
  ::clock_gettime(CLOCK_THREAD_CPUTIME_ID, &cpu);
  return {.cpu_ns = (static_cast<uint64_t>(cpu.tv_sec) * 1'000'000'000) + static_cast<uint64_t>(cpu.tv_nsec),
          .run_queue_ns = read_run_queue_ns(schedstat_)};
}

}  // namespace pelton
