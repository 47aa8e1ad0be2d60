// HeldProducers lets a producer wait for a disk's budget without a receive buffer (docs/design/disk.md#who-waits).
//
// Its batch has been appended beyond the bound, and its connection is not read until the gate has admitted that many
// bytes. The shard of the partition owns the object.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "broker/core/shard/sharded.h"
#include "storage/log/write/write_gate.h"

namespace pelton::broker {

struct BrokerShard;
class ConnectionSet;

class HeldProducers {
 public:
  HeldProducers(BrokerShard& here, const Sharded<ConnectionSet>& connections)
      : here_(here), connections_(connections) {}

  void hold(storage::WriteGate& gate, ShardId origin, uint64_t connection, uint64_t bytes);

 private:
  void tell_origin(ShardId origin, uint64_t connection, bool held);

  BrokerShard& here_;
  const Sharded<ConnectionSet>& connections_;
  std::map<std::pair<const storage::WriteGate*, uint64_t>, storage::WriteGate::Waiter> waiters_;
};

}  // namespace pelton::broker
