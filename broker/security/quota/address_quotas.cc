#include "broker/security/quota/address_quotas.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>

#include "broker/core/config/connection_limits_config.h"
#include "reactor/base/bytes.h"
#include "reactor/base/log.h"

namespace pelton::broker::quota {

std::optional<std::string> address_of(std::string_view name) {
  if (name.contains(',')) return std::nullopt;
  auto parsed = parse_address_limits(std::string(name) + ":0");
  if (!parsed || parsed->empty() || !is_numeric_address(parsed->begin()->first)) return std::nullopt;
  return parsed->begin()->first;
}

std::optional<AddressQuotas::Key> AddressQuotas::key_of(const std::string& address) {
  constexpr uint64_t kMappedIpv4 = 0xffff'0000'0000;
  if (address.contains('\0')) return std::nullopt;
  std::array<uint8_t, sizeof(in6_addr)> bytes{};
  if (inet_pton(AF_INET, address.c_str(), bytes.data()) == 1)
    return Key(0, kMappedIpv4 | load_be<uint32_t>(bytes.data()));
  if (inet_pton(AF_INET6, address.c_str(), bytes.data()) != 1) return std::nullopt;
  return Key(load_be<uint64_t>(bytes.data()), load_be<uint64_t>(bytes.data() + sizeof(uint64_t)));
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
    } else if (auto key = key_of(entity.ip.name).or_else([&] { return address_of(entity.ip.name).and_then(key_of); })) {
      rates_[*key] = *rate;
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
  const std::optional<Key> key = rates_.empty() ? std::nullopt : key_of(address);
  auto own = key ? rates_.find(*key) : rates_.end();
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
