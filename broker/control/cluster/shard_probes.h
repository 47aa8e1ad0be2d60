// ShardProbes: messages that carry the controller's address to every shard. Their return shows that the shard's event
// loop runs.
//
// It belongs to kCatalogShard and outlives the event loops.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/core/shard/sharded.h"
#include "broker/network/peer/peer.h"

namespace pelton::broker {

class ShardProbes {
 public:
  ShardProbes(Shard& shard, const Sharded<PeerShard>& peers);

  void set_controller(const PeerAddress& address);
  // Probes every shard whose last probe has returned.
  void send();
  // Returns a shard that has kept its probe for at least `limit_ns`.
  [[nodiscard]] std::optional<ShardId> stalled(uint64_t limit_ns) const;

 private:
  struct Probe {
    Probe(ShardProbes& its_owner, ShardId its_target) : owner(its_owner), target(its_target) {}
    void send();
    void on_arrived(Shard& there);
    void on_returned(Shard& origin);

    ShardProbes& owner;
    ShardId target;
    std::optional<PeerAddress> controller;
    std::optional<uint64_t> sent_ns;  // It is set while the probe is in flight.
    Message arrive = Message::bind<&Probe::on_arrived>(this);
    Message come_back = Message::bind<&Probe::on_returned>(this);
  };

  Shard& shard_;
  const Sharded<PeerShard>& peers_;
  std::optional<PeerAddress> controller_;
  std::vector<std::unique_ptr<Probe>> probes_;
};

}  // namespace pelton::broker
