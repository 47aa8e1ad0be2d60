#include "broker/data/produce/produce_shard.h"

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection_set.h"

namespace pelton::broker {

ProduceShard::ProduceShard(BrokerShard& here, const Sharded<ConnectionSet>& connections,
                           coordinator::TransactionChannel& channel, FindCoordinator find_coordinator)
    : here_(here),
      connections_(connections),
      refused_(here.shard.loop()),
      verifier_(here, *this, channel, find_coordinator),
      markers_(here, verifier_),
      hanging_(here.shard.loop(), LogLevel::kWarn, "hanging transactions were ended on this shard") {
  here.metadata_listeners.push_back(&refused_);
}

void ProduceShard::log_hanging_transaction(const Partition& partition, const storage::ActiveProducer& producer,
                                           bool committed) {
  hanging_.tell("{}: {} the hanging transaction of producer {} (epoch {}) that began at offset {}: {}",
                partition.id().directory_name(), committed ? "committed" : "aborted", producer.producer_id,
                producer.epoch, producer.transaction_first_offset,
                committed ? "its commit marker was lost" : "no coordinator is responsible for it");
}

void ProduceShard::end_connection(ShardId origin, uint64_t id) {
  here_.calls.post(origin, [&set = connections_[origin], id](BrokerShard&) {
    set.close(id, CloseReason::kDiskFailed, "its write hangs, and this broker no longer leads the partition");
  });
}

}  // namespace pelton::broker
