#include "broker/security/quota/quota_shard.h"

#include <algorithm>

#include "broker/core/shard/broker_shard.h"

namespace pelton::broker::quota {
namespace {

// The result stays well below kMaxBacklogNs, because a bucket must be able to exceed its burst allowance.
uint64_t window_ns(int64_t count, int64_t seconds) {
  return static_cast<uint64_t>(std::clamp<int64_t>(count * seconds, 1, 36'000)) * kNsPerSecond;
}

}  // namespace

QuotaShard::QuotaShard(BrokerShard& here, const Sharded<QuotaShard>& all)
    : buckets_(here.shard.id() == 0 ? std::make_shared<BucketTable>(here.shard.io().random()) : all[0].buckets_) {
  const BrokerConfig& config = here.config;
  windows_ = {.one_ns = window_ns(1, config.connection_limits.window_seconds),
              .all_ns = window_ns(config.connection_limits.window_num, config.connection_limits.window_seconds),
              .mutations_ns = window_ns(config.mutation_quota_windows, config.mutation_quota_window_seconds)};
}

std::string_view user_of(const ConnectionInfo& connection) {
  std::string_view principal = connection.principal;
  size_t colon = principal.find(':');
  return colon == std::string_view::npos ? principal : principal.substr(colon + 1);
}

}  // namespace pelton::broker::quota
