// Enforces connection_creation_rate, the number of connections that one IP address may open per second.
//
// ConnectionLimits owns it and uses it on kCatalogShard.
#pragma once

#include <boost/unordered/unordered_flat_map.hpp>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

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
  // These are the halves of an IPv6 address, or of an IPv4 address in its mapped form. Formatting the text of each
  // address would make load() several times slower.
  using Key = std::pair<uint64_t, uint64_t>;

  static std::optional<Key> key_of(const std::string& address);
  void load(const ClientQuotas& quotas);

  uint64_t version_ = 0;
  boost::unordered_flat_map<Key, double> rates_;
  std::optional<double> default_rate_;
};

}  // namespace pelton::broker::quota
