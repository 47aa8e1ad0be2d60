// Enforces connection_creation_rate, the number of connections that one IP address may open per second.
//
// ConnectionLimits owns it and uses it on kCatalogShard.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "broker/core/metadata/client_quotas.h"
#include "broker/security/quota/bucket_table.h"
#include "broker/security/quota/limit.h"

namespace pelton::broker::quota {

// Returns the address that the name of an ip entity stands for, in the form in which accepted sockets show it. The
// result is empty for anything but a numeric address or "localhost", because a shard must not wait for DNS.
std::optional<std::string> address_of(std::string_view name);

class AddressQuotas {
 public:
  // Counts a new connection and returns 0. If the quota does not allow the connection, it is not counted, and the
  // result is the time after which it is to be closed.
  uint64_t admit(BucketTable& buckets, const Windows& windows, const ClientQuotas& quotas, const std::string& address,
                 uint64_t now_ns);

 private:
  void load(const ClientQuotas& quotas);

  uint64_t version_ = 0;
  std::unordered_map<std::string, double> rates_;
  std::optional<double> default_rate_;
};

}  // namespace pelton::broker::quota
