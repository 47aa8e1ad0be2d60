#include "broker/security/quota/address_quotas.h"

#include <algorithm>

#include "broker/core/config/connection_limits_config.h"
#include "reactor/base/log.h"

namespace pelton::broker::quota {

std::optional<std::string> address_of(std::string_view name) {
  if (name.contains(',')) return std::nullopt;
  auto parsed = parse_address_limits(std::string(name) + ":0");
  if (!parsed || parsed->empty() || !is_numeric_address(parsed->begin()->first)) return std::nullopt;
  return parsed->begin()->first;
}

void AddressQuotas::load(const ClientQuotas& quotas) {
  version_ = quotas.address_version();
  rates_.clear();
  default_rate_.reset();
  size_t ignored = 0;
  for (const auto& [entity, values] : quotas.entities()) {
    std::optional<double> rate = values[static_cast<size_t>(QuotaType::kConnections)];
    if (!rate || entity.ip.scope == QuotaScope::kAbsent) continue;
    if (entity.ip.scope == QuotaScope::kDefault) {
      default_rate_ = rate;
    } else if (auto address = address_of(entity.ip.name)) {
      rates_[*address] = *rate;
    } else {
      ++ignored;
    }
  }
  if (ignored > 0)
    log_warn("{} connection_creation_rate quotas are ignored because they name a host; set them by IP address",
             ignored);
}

uint64_t AddressQuotas::admit(BucketTable& buckets, const Windows& windows, const ClientQuotas& quotas,
                              const std::string& address, uint64_t now_ns) {
  if (version_ != quotas.address_version()) load(quotas);
  auto own = rates_.find(address);
  std::optional<double> rate = own != rates_.end() ? own->second : default_rate_;
  if (!rate) return 0;
  Limit limit = make_limit(buckets, QuotaType::kConnections, *rate, address);
  limit.key.chosen_by_client = own == rates_.end();
  // Apache Kafka measures over all windows but the one that has just begun.
  uint64_t burst_ns = std::max(windows.all_ns - windows.one_ns, windows.one_ns);
  uint64_t delay_ns = excess_ns(buckets.backlog_ns(limit.key, now_ns) + limit.cost_ns(1), burst_ns);
  if (delay_ns == 0) buckets.charge(limit.key, now_ns, limit.cost_ns(1));
  return std::min(delay_ns, windows.one_ns);
}

}  // namespace pelton::broker::quota
