#include "broker/core/common/descriptors.h"

#include <algorithm>

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/resource.h>
#include <unistd.h>

namespace pelton::broker {
namespace {

constexpr size_t kMost = 2'000'000;
constexpr size_t kSetAside = 96;
constexpr size_t kSetAsideOfShard = 26;
constexpr size_t kFewestSegments = 16;  // of a shard
constexpr size_t kFewestConnections = 32;
constexpr size_t kParts = 15;
// Each of the store's 64 threads has a connection and libcurl's socket pair. The rest is for the files of uploads.
constexpr size_t kSetAsideOfStore = 256;
constexpr size_t kMaxOfRemoteCache = 512;
// A table of this size takes 1 MiB of kernel memory.
constexpr size_t kMaxInitialTable = size_t{128} << 10;

size_t store_descriptors = 0;  // Like the limit, it belongs to the process and is set before the shards start.

size_t limit_now() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) limit.rlim_cur = 1'024;
  return std::min<size_t>(limit.rlim_cur, kMost);
}

// What nobody shares: taken by the broker itself, whatever its clients do.
size_t needed(size_t shards) { return kSetAside + store_descriptors + shards * (kSetAsideOfShard + kFewestSegments); }

void raise_to_hard_limit() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return;
  limit.rlim_cur = limit.rlim_max;
  setrlimit(RLIMIT_NOFILE, &limit);  // when it fails what there is has to do
}

}  // namespace

// The table never shrinks. If a call fails, the table grows on demand.
void grow_descriptor_table() {
  raise_to_hard_limit();
  const int any = ::open("/", O_PATH | O_CLOEXEC);
  if (any < 0) return;
  const int last = ::fcntl(any, F_DUPFD_CLOEXEC, static_cast<int>(std::min(limit_now(), kMaxInitialTable)) - 1);
  if (last >= 0) ::close(last);
  ::close(any);
}

std::expected<void, std::string> raise_descriptor_limit(size_t shards, bool tiered) {
  store_descriptors = tiered ? kSetAsideOfStore : 0;
  raise_to_hard_limit();
  size_t fewest = needed(shards) + kFewestConnections * kParts / 10;
  if (limit_now() >= fewest) return {};
  return std::unexpected(fmt::format(
      "the open file limit is {}, but a broker with {} shards needs {}: raise the limit (ulimit -n, systemd "
      "LimitNOFILE=, docker --ulimit nofile=) or lower pelton.shards",
      limit_now(), shards, fewest));
}

DescriptorShares share_descriptors(size_t limit, size_t shards) {
  size_t rest = limit - std::min(limit, needed(shards));
  size_t remote_cache = store_descriptors > 0 && shards > 4 ? std::min(rest / kParts / 2, kMaxOfRemoteCache) : 0;
  rest -= remote_cache;
  size_t lendable = 10 * (rest / kParts) / shards;
  size_t waiting = rest / kParts / 2;
  return {.segments = kFewestSegments + lendable,
          .lendable = lendable,
          .connections = std::max(rest - waiting, kFewestConnections),
          .waiting = std::max<size_t>(waiting, 1),
          .remote_cache = remote_cache};
}

DescriptorShares share_descriptors(size_t shards) { return share_descriptors(limit_now(), shards); }

}  // namespace pelton::broker
