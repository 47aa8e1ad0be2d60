#include "broker/security/quota/mutation_quota.h"

#include <algorithm>

#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/quota/limit.h"
#include "broker/security/quota/quota_shard.h"

namespace pelton::broker::quota {
namespace {

// Older versions do not know THROTTLING_QUOTA_EXCEEDED. Their changes are made, and the connection is muted afterwards.
bool is_strict(const Request& request) {
  switch (request.api_key()) {
    case proto::ApiKey::kCreateTopics:
      return request.version() >= 6;
    case proto::ApiKey::kCreatePartitions:
      return request.version() >= 3;
    case proto::ApiKey::kDeleteTopics:
      return request.version() >= 5;
    case proto::ApiKey::kMetadata:
      return true;
    default:
      return false;
  }
}

std::optional<Limit> mutation_limit(BrokerShard& here, const QuotaShard& usage, const Request& request) {
  const ClientQuotas& quotas = *here.catalog->client_quotas();
  if (!quotas.limits_clients()) return std::nullopt;
  return find_limit(usage.buckets(), quotas, QuotaType::kMutations, user_of(request.connection()), request.client_id());
}

uint64_t mutation_delay_ns(BrokerShard& here, const QuotaShard& usage, const Limit& limit) {
  return excess_ns(usage.buckets().backlog_ns(limit.key, here.shard.loop().now_ns()), usage.windows().mutations_ns);
}

}  // namespace

bool rejects_mutations(BrokerShard& here, const QuotaShard& usage, const Request& request) {
  auto limit = mutation_limit(here, usage, request);
  return limit && is_strict(request) && mutation_delay_ns(here, usage, *limit) > 0;
}

bool admit_mutations(BrokerShard& here, const QuotaShard& usage, Request& request, int64_t partitions) {
  auto limit = mutation_limit(here, usage, request);
  if (!limit) return true;
  bool strict = is_strict(request);
  uint64_t delay_ns = strict ? mutation_delay_ns(here, usage, *limit) : 0;
  if (delay_ns > 0) {
    request.throttle(to_throttle_ms(delay_ns));
    return false;
  }
  uint64_t cost_ns = limit->cost_ns(static_cast<uint64_t>(std::max<int64_t>(partitions, 0)));
  uint64_t backlog_ns = usage.buckets().charge(limit->key, here.shard.loop().now_ns(), cost_ns);
  if (!strict) request.throttle(to_throttle_ms(excess_ns(backlog_ns, usage.windows().mutations_ns)));
  return true;
}

}  // namespace pelton::broker::quota
