// CopyCheck finds out which of the given replicas do not count as copies (copy_rule.h), for the restart probes.
//
// It asks each broker once for its incomplete replicas, with DescribeLogDirs. A broker that denies or ignores that is
// asked about each replica. No replica of a broker that does not respond counts. Destruction drops the callback.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/lifetime.h"
#include "broker/monitoring/status/restart_checks.h"
#include "broker/network/peer/peer.h"

namespace pelton::broker::status {

class CopyCheck {
 public:
  // `uncounted` is not sorted, and may name further replicas. It has no entry for a broker without any.
  using Done = std::move_only_function<void(ReplicasByBroker uncounted)>;

  // `replicas` must not be empty, and `catalog` must have their topics. `done` runs later, and may destroy this object.
  CopyCheck(BrokerShard& here, std::shared_ptr<const CatalogSnapshot> catalog, ReplicasByBroker replicas, Done done);

  // Returns the brokers that have responded but cannot report, such as Apache Kafka's.
  [[nodiscard]] const std::set<int32_t>& unable() const { return unable_; }

 private:
  void request_list(int32_t broker);
  void request_reports(int32_t broker, size_t first);
  void end_without_response(int32_t broker);
  void end(int32_t broker);

  std::shared_ptr<const CatalogSnapshot> catalog_;
  ReplicasByBroker unchecked_;
  ReplicasByBroker uncounted_;
  std::set<int32_t> unable_;
  Done done_;
  std::map<int32_t, Peer> peers_;
  Lifetime lifetime_;
};

}  // namespace pelton::broker::status
