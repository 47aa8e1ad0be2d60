#include "reactor/linux/device_load.h"

#include <fmt/format.h>
#include <sys/sysmacros.h>

#include <array>
#include <fstream>
#include <map>

#include "reactor/base/duration.h"

namespace pelton::posix {
namespace {

struct DeviceSample {
  uint64_t taken_ns = 0;
  uint64_t completed_ns = 0;
  bool is_busy = false;
};

// Returns the sum of the times of all completed reads and writes (Documentation/block/stat.rst).
uint64_t read_completed_ns(uint64_t device) {
  std::ifstream file(fmt::format("/sys/dev/block/{}:{}/stat", major(device), minor(device)));
  std::array<int64_t, 8> fields{};
  for (int64_t& field : fields) file >> field;
  return ns_of_ms(fields[3] + fields[7]);
}

}  // namespace

bool is_device_busy(uint64_t device, uint64_t now_ns) {
  thread_local std::map<uint64_t, DeviceSample> samples;
  DeviceSample& last = samples[device];
  const uint64_t age_ns = now_ns - last.taken_ns;
  if (age_ns < ns_of_ms(500)) return last.is_busy;
  const uint64_t completed_ns = read_completed_ns(device);
  const bool is_busy = age_ns < ns_of_ms(3'000) && completed_ns >= last.completed_ns + (2 * age_ns);
  last = {now_ns, completed_ns, is_busy};
  return is_busy;
}

}  // namespace pelton::posix
