// ShardProbes: messages that carry the controller's address to every shard. Their return shows that the shard's event
// loop runs.
//
// It belongs to kCatalogShard and outlives the event loops.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/sharded.h"
#include "broker/network/peer/peer.h"

namespace pelton::broker {

class ShardProbes {
 public:
  ShardProbes(BrokerShard& here, const Sharded<PeerShard>& peers);

  void set_controller(const PeerAddress& address);
  // Probes every shard whose last probe has returned.
  void send();
  // Returns a shard that has kept its probe for at least `limit_ns`.
  [[nodiscard]] std::optional<ShardId> stalled(uint64_t limit_ns) const;

 private:
  void probe(ShardId target);

  BrokerShard& here_;
  const Sharded<PeerShard>& peers_;
  std::optional<PeerAddress> controller_;
  std::vector<std::optional<uint64_t>> sent_ns_;  // A shard's entry is set while its probe is in flight.
};

}  // namespace pelton::broker
