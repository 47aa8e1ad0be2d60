// A configured quota together with the bucket that counts its usage.
//
// The key of a bucket is a keyed hash of the quota's type, rate, user and client id.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "broker/core/metadata/client_quotas.h"
#include "broker/security/quota/bucket_table.h"

namespace pelton::broker::quota {

struct Limit {
  // Returns the time in which the quota allows `amount` bytes, nanoseconds, partitions or connections.
  [[nodiscard]] uint64_t cost_ns(uint64_t amount) const;
  friend bool operator==(const Limit&, const Limit&) = default;

  BucketKey key;
  double ns_per_unit = 0;
};

// Returns the limit for a bucket that `owner` has to itself. The rate is part of the key, so a changed quota starts
// with a full bucket instead of a backlog that was measured at the old rate.
Limit make_limit(const BucketTable& buckets, QuotaType type, double rate, std::string_view owner);

std::optional<Limit> find_limit(const BucketTable& buckets, const ClientQuotas& quotas, QuotaType type,
                                std::string_view user, std::string_view client_id);

// Returns the part of a backlog that exceeds the burst allowance, which is how long the client has to wait.
inline uint64_t excess_ns(uint64_t backlog_ns, uint64_t burst_ns) {
  return backlog_ns > burst_ns ? backlog_ns - burst_ns : 0;
}

inline int32_t to_throttle_ms(uint64_t delay_ns) { return static_cast<int32_t>((delay_ns + kNsPerMs - 1) / kNsPerMs); }

// The lengths that the quota.window.* and controller.quota.window.* keys configure.
struct Windows {
  uint64_t one_ns = kNsPerSecond;
  uint64_t all_ns = 11 * kNsPerSecond;
  uint64_t mutations_ns = 11 * kNsPerSecond;
};

}  // namespace pelton::broker::quota
