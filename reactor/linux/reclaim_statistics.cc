#include "reactor/linux/reclaim_statistics.h"

#include <atomic>
#include <fstream>
#include <utility>

namespace pelton {
namespace {

constexpr uint64_t kRefreshesPerMemory = 16;

struct RefreshedCgroup {
  std::string stat_path;
  uint64_t bytes_per_refresh = 0;
  std::atomic<uint64_t> loaded_bytes = 0;
};

RefreshedCgroup& refreshed_cgroup() {
  static RefreshedCgroup cgroup;
  return cgroup;
}

}  // namespace

void refresh_reclaim_statistics(std::string memory_stat_path, uint64_t memory_bytes) {
  refreshed_cgroup().stat_path = std::move(memory_stat_path);
  refreshed_cgroup().bytes_per_refresh = memory_bytes / kRefreshesPerMemory;
}

void note_page_cache_load(uint64_t bytes) {
  RefreshedCgroup& cgroup = refreshed_cgroup();
  if (cgroup.bytes_per_refresh == 0) return;
  const uint64_t before = cgroup.loaded_bytes.fetch_add(bytes, std::memory_order_relaxed);
  if ((before % cgroup.bytes_per_refresh) + bytes >= cgroup.bytes_per_refresh) std::ifstream(cgroup.stat_path).get();
}

}  // namespace pelton
