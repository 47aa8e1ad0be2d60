#include "tools/cli/rules/broker_load.h"

namespace pelton::cli {

void add_load(BrokerLoads& loads, const PartitionState& partition, const BrokerIds& replicas, int32_t leader) {
  for (int32_t id : replicas) {
    BrokerLoad& load = loads[id];
    ++load.replicas;
    load.leaders += id == leader ? 1 : 0;
    load.bytes += partition.bytes;
    (id == leader ? load.leader_rate : load.follower_rate) += partition.write_rate;
  }
}

}  // namespace pelton::cli
