// Reads the resident memory of this process. Any thread may call it.
#pragma once

#include <unistd.h>

#include <cstdint>
#include <fstream>

namespace pelton::broker {

struct ResidentMemory {
  uint64_t bytes = 0;
  uint64_t anonymous_bytes = 0;  // The kernel cannot reclaim this part without swap.
};

// Returns zeros if /proc cannot be read.
inline ResidentMemory read_resident_memory() {
  uint64_t mapped = 0;
  uint64_t resident = 0;
  uint64_t of_files = 0;
  if (!(std::ifstream("/proc/self/statm") >> mapped >> resident >> of_files)) return {};
  const auto page_bytes = static_cast<uint64_t>(sysconf(_SC_PAGESIZE));
  return {resident * page_bytes, (resident - of_files) * page_bytes};
}

}  // namespace pelton::broker
