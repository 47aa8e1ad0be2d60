#include "broker/service/io_backend.h"

#include <utility>

#include "reactor/base/log.h"
#include "reactor/epoll/epoll_io.h"
#include "reactor/uring/uring_io.h"

namespace pelton::broker {
namespace {

template <class Backend>
Result<ShardIos, std::string> make_ios_of(const char* name, const BrokerConfig& config) {
  ShardIos made{.backend = name};
  for (int shard = 0; shard < config.shards; ++shard) {
    auto io = Backend::create({.force_cache_probe = config.cache_probe == "mincore"});
    if (!io) return std::unexpected(io.error());
    if (shard == 0) made.features = (*io)->features();
    made.ios.push_back(std::move(*io));
  }
  return made;
}

}  // namespace

Result<ShardIos, std::string> make_shard_ios(const BrokerConfig& config) {
  if (config.io_backend != "epoll") {
    auto made = make_ios_of<UringIo>("io_uring", config);
    if (made || config.io_backend == "io_uring") return made;
    log_warn("Using epoll because {}. To keep epoll without this warning, set pelton.io.backend=epoll", made.error());
  }
  return make_ios_of<EpollIo>("epoll", config);
}

}  // namespace pelton::broker
