// A shard's access to the buckets that all shards share, and the window lengths from the configuration.
//
// ServerShard owns it. Shard 0 creates the table, so it must be constructed first.
#pragma once

#include <memory>
#include <string_view>

#include "broker/core/common/connection_info.h"
#include "broker/core/shard/sharded.h"
#include "broker/security/quota/bucket_table.h"
#include "broker/security/quota/limit.h"
#include "broker/security/quota/throttle_counts.h"

namespace pelton::broker {
struct BrokerShard;
}

namespace pelton::broker::quota {

class QuotaShard {
 public:
  QuotaShard(BrokerShard& here, const Sharded<QuotaShard>& all);

  [[nodiscard]] BucketTable& buckets() const { return *buckets_; }
  [[nodiscard]] const Windows& windows() const { return windows_; }
  [[nodiscard]] ThrottleCounts& throttled() { return throttled_; }

 private:
  std::shared_ptr<BucketTable> buckets_;
  Windows windows_;
  ThrottleCounts throttled_;
};

// Returns the name by which quotas refer to the connection's principal: "alice" for "User:alice".
std::string_view user_of(const ConnectionInfo& connection);

}  // namespace pelton::broker::quota
