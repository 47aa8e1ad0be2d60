#include "broker/security/quota/limit.h"

#include <algorithm>
#include <bit>
#include <cmath>

namespace pelton::broker::quota {

uint64_t Limit::cost_ns(uint64_t amount) const {
  double cost = std::round(static_cast<double>(amount) * ns_per_unit);
  return static_cast<uint64_t>(std::min(cost, static_cast<double>(kMaxBacklogNs)));
}

Limit make_limit(const BucketTable& buckets, QuotaType type, double rate, std::string_view owner) {
  // Old versions of Apache Kafka stored rates of 0 and less, which allow nothing.
  constexpr double kMinRate = 1e-9;
  constexpr double kMaxRate = 1e18;
  rate = rate > kMinRate ? std::min(rate, kMaxRate) : kMinRate;
  uint64_t id = buckets.hash(buckets.hash(std::bit_cast<uint64_t>(rate), name(type)), owner);
  double units_per_second = type == QuotaType::kRequestTime ? rate / 100 * kNsPerSecond : rate;
  return {.key = {.id = id, .owner = id}, .ns_per_unit = kNsPerSecond / units_per_second};
}

std::optional<Limit> find_limit(const BucketTable& buckets, const ClientQuotas& quotas, QuotaType type,
                                std::string_view user, std::string_view client_id) {
  auto match = quotas.match(type, user, client_id);
  if (!match) return std::nullopt;
  Limit limit = make_limit(buckets, type, match->rate, user);
  // A quota without a user is shared by all users of the client id.
  if (match->user == QuotaScope::kAbsent) limit.key.id = make_limit(buckets, type, match->rate, {}).key.id;
  if (match->client_id != QuotaScope::kAbsent) limit.key.id = buckets.hash(limit.key.id, client_id);
  limit.key.chosen_by_client = match->client_id == QuotaScope::kDefault;
  return limit;
}

}  // namespace pelton::broker::quota
