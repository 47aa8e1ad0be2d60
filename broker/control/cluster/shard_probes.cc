#include "broker/control/cluster/shard_probes.h"

#include "broker/network/peer/peer_shard.h"

namespace pelton::broker {

ShardProbes::ShardProbes(BrokerShard& here, const Sharded<PeerShard>& peers)
    : here_(here), peers_(peers), sent_ns_(here.shard.count()) {}

void ShardProbes::set_controller(const PeerAddress& address) {
  if (controller_ == address) return;
  controller_ = address;
  send();
}

void ShardProbes::send() {
  for (ShardId id = 0; id < here_.shard.count(); ++id) {
    if (!sent_ns_[id]) probe(id);
  }
}

std::optional<ShardId> ShardProbes::stalled(uint64_t limit_ns) const {
  uint64_t now_ns = here_.shard.loop().now_ns();
  for (ShardId id = 0; id < here_.shard.count(); ++id) {
    if (now_ns - sent_ns_[id].value_or(now_ns) >= limit_ns) return id;
  }
  return std::nullopt;
}

void ShardProbes::probe(ShardId target) {
  sent_ns_[target] = here_.shard.loop().now_ns();
  auto update = [&peers = peers_[target], sent = controller_](BrokerShard&) {
    if (peers.controller() != sent) peers.set_controller(sent);
  };
  here_.calls.post(target, std::move(update), [this, target, sent = controller_] {
    sent_ns_[target].reset();
    if (sent != controller_) probe(target);
  });
}

}  // namespace pelton::broker
