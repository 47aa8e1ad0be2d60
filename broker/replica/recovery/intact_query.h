// Connects a LaggardWatch with the reports of the other brokers on their copies.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <utility>

#include "broker/core/common/copy_rule.h"
#include "broker/replica/isr/laggard_watch.h"
#include "broker/replica/recovery/copy_queries.h"

namespace pelton::broker {

// The result owns its connections. A replica that has withdrawn does not count, because it is leaving the ISR.
inline IntactQuery make_intact_query(BrokerShard& here, PeerShard& peers) {
  return [queries = std::make_unique<CopyQueries>(here, peers)](int32_t broker, Partition& partition,
                                                                std::function<void(bool)> done) {
    queries->query(broker, partition, [done = std::move(done)](const CopyReport& report) {
      done(report.state != CopyState::kWithdrawn &&
           counts_as_copy({std::to_underlying(report.state), report.intact, report.has_damage}));
    });
  };
}

}  // namespace pelton::broker
