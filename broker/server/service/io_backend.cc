#include "broker/server/service/io_backend.h"

#include <algorithm>
#include <bit>
#include <type_traits>
#include <utility>

#include "broker/core/config/resources.h"
#include "reactor/base/log.h"
#include "reactor/epoll/epoll_io.h"
#include "reactor/linux/reclaim_statistics.h"
#include "reactor/linux/writeback_pressure.h"
#include "reactor/uring/uring_io.h"

namespace pelton::broker {
namespace {

constexpr uint32_t kMinIoBuffers = 8;
// The pool of file threads has this capacity, plus 1 for each shard.
constexpr size_t kBaseFileThreads = 48;

template <class Backend, class Options>
Result<ShardIos, std::string> make_ios_of(const char* name, const BrokerConfig& config) {
  ShardIos made{.backend = name};
  const MemoryBudgets budgets = memory_budgets(config, static_cast<size_t>(config.shards));
  Options options{.force_cache_probe = config.cache_probe == "mincore"};
  const auto buffers = static_cast<uint32_t>(budgets.io_buffers / options.receive_buffer_size);
  options.receive_buffers = std::bit_floor(std::max(buffers, kMinIoBuffers));
  const auto shards = static_cast<size_t>(config.shards);
  options.file_threads = std::make_shared<TaskThreads>(kBaseFileThreads + shards);
  if constexpr (std::is_same_v<Options, UringOptions>) {
    options.cq_entries = fit_completion_queue(options.sq_entries, options.cq_entries, shards, read_host_facts());
  }
  for (int shard = 0; shard < config.shards; ++shard) {
    auto io = Backend::create(options);
    if (!io) return std::unexpected(io.error());
    if (shard == 0) made.features = (*io)->features();
    made.ios.push_back(std::move(*io));
  }
  options.file_threads->start_early();
  return made;
}

}  // namespace

Result<ShardIos, std::string> make_shard_ios(const BrokerConfig& config) {
  watch_cgroup_dirty_pages(host_limits().memory_stat_path,
                           memory_budgets(config, static_cast<size_t>(config.shards)).dirty_pages);
  refresh_reclaim_statistics(host_limits().memory_stat_path, host_limits().cgroup_memory.value_or(0));
  if (config.io_backend != "epoll") {
    auto made = make_ios_of<UringIo, UringOptions>("io_uring", config);
    if (made || config.io_backend == "io_uring") return made;
    log_warn("Using epoll because {}. To keep epoll without this warning, set pelton.io.backend=epoll", made.error());
  }
  return make_ios_of<EpollIo, EpollOptions>("epoll", config);
}

}  // namespace pelton::broker
