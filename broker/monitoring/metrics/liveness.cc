#include "broker/monitoring/metrics/liveness.h"

namespace pelton::broker {

Liveness::Liveness(const std::vector<Shard*>& shards) {
  for (Shard* shard : shards) probes_.push_back(std::make_unique<Probe>(*shard));
}

void Liveness::begin_round() {
  for (auto& probe : probes_) {
    if (probe->away.exchange(true, std::memory_order_acq_rel)) continue;
    probe->missed_rounds = 0;
    probe->shard.send_from_outside(probe->message);
  }
}

std::pair<ShardId, int64_t> Liveness::end_round() {
  std::pair<ShardId, int64_t> longest{0, 0};
  for (auto& probe : probes_) {
    if (!probe->away.load(std::memory_order_acquire)) continue;
    if (++probe->missed_rounds > longest.second) longest = {probe->shard.id(), probe->missed_rounds};
  }
  return longest;
}

std::optional<ShardId> Liveness::silent() const {
  for (const auto& probe : probes_)
    if (probe->away.load(std::memory_order_acquire)) return probe->shard.id();
  return std::nullopt;
}

}  // namespace pelton::broker
