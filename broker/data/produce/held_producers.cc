#include "broker/data/produce/held_producers.h"

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection_set.h"

namespace pelton::broker {

void HeldProducers::hold(storage::WriteGate& gate, ShardId origin, uint64_t connection, uint64_t bytes) {
  const std::pair<const storage::WriteGate*, uint64_t> key(&gate, connection);
  const auto [entry, is_new] = waiters_.try_emplace(key, [this, key, origin] {
    tell_origin(origin, key.second, /*held=*/false);
    waiters_.erase(waiters_.find(key));  // This destroys the function, so it comes last.
  });
  if (is_new) tell_origin(origin, connection, /*held=*/true);
  entry->second.unlink();
  gate.wait(connection, bytes, entry->second);
}

void HeldProducers::tell_origin(ShardId origin, uint64_t connection, bool held) {
  if (here_.stopping) return;
  here_.calls.post(
      origin, [&set = connections_[origin], connection, held](BrokerShard&) { set.hold_for_disk(connection, held); });
}

}  // namespace pelton::broker
