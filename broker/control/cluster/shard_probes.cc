#include "broker/control/cluster/shard_probes.h"

#include "broker/network/peer/peer_shard.h"

namespace pelton::broker {

ShardProbes::ShardProbes(Shard& shard, const Sharded<PeerShard>& peers) : shard_(shard), peers_(peers) {
  for (ShardId id = 0; id < shard.count(); ++id) probes_.push_back(std::make_unique<Probe>(*this, id));
}

void ShardProbes::set_controller(const PeerAddress& address) {
  if (controller_ == address) return;
  controller_ = address;
  send();
}

void ShardProbes::send() {
  for (auto& probe : probes_) {
    if (!probe->sent_ns) probe->send();
  }
}

std::optional<ShardId> ShardProbes::stalled(uint64_t limit_ns) const {
  uint64_t now_ns = shard_.loop().now_ns();
  for (const auto& probe : probes_) {
    if (now_ns - probe->sent_ns.value_or(now_ns) >= limit_ns) return probe->target;
  }
  return std::nullopt;
}

void ShardProbes::Probe::send() {
  controller = owner.controller_;
  sent_ns = owner.shard_.loop().now_ns();
  owner.shard_.send(target, arrive);
}

void ShardProbes::Probe::on_arrived(Shard& there) {
  PeerShard& peers = owner.peers_[target];
  if (peers.controller() != controller) peers.set_controller(controller);
  there.send(kCatalogShard, come_back);
}

void ShardProbes::Probe::on_returned(Shard& /*origin*/) {
  sent_ns.reset();
  if (controller != owner.controller_) send();
}

}  // namespace pelton::broker
