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

// These are the first fields of Documentation/block/stat.rst. A sector has 512 bytes on any device.
struct DirectionCounters {
  int64_t requests = 0;
  int64_t merges = 0;
  int64_t sectors = 0;
  int64_t completed_ms = 0;
};

// Returns the sums of the counters for reads and writes.
std::optional<DirectionCounters> read_counters(uint64_t device) {
  std::ifstream file(fmt::format("/sys/dev/block/{}:{}/stat", major(device), minor(device)));
  std::array<DirectionCounters, 2> both;
  for (DirectionCounters& each : both) file >> each.requests >> each.merges >> each.sectors >> each.completed_ms;
  if (!file) return std::nullopt;
  return DirectionCounters{.sectors = both[0].sectors + both[1].sectors,
                           .completed_ms = both[0].completed_ms + both[1].completed_ms};
}

}  // namespace

std::optional<uint64_t> device_bytes(uint64_t device) {
  return read_counters(device).transform([](const DirectionCounters& all) -> uint64_t { return all.sectors * 512; });
}

bool is_device_busy(uint64_t device, uint64_t now_ns) {
  thread_local std::map<uint64_t, DeviceSample> samples;
  DeviceSample& last = samples[device];
  const uint64_t age_ns = now_ns - last.taken_ns;
  if (age_ns < ns_of_ms(500)) return last.is_busy;
  const uint64_t completed_ns = ns_of_ms(read_counters(device).value_or(DirectionCounters{}).completed_ms);
  const bool is_busy = age_ns < ns_of_ms(3'000) && completed_ns >= last.completed_ns + (2 * age_ns);
  last = {now_ns, completed_ns, is_busy};
  return is_busy;
}

}  // namespace pelton::posix
