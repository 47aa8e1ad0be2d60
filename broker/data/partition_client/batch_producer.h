// BatchProducer writes the broker's own record batches to any partition, as a producer with acks=all would. A batch
// reaches a leader on this broker as a cross-shard message, and another broker in a Produce request.
//
// Each shard has one, which must be destroyed before the shard's partitions and peers. It never repeats a batch, and
// its callers bound the batches in flight.
#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <vector>

#include "broker/core/metadata/snapshot.h"
#include "broker/core/shard/sharded.h"
#include "broker/network/peer/peer.h"
#include "proto/messages/error_code.h"

namespace pelton::broker {
class Partition;
}

namespace pelton::broker::share {

class BatchProducer {
 public:
  using Callback = std::move_only_function<void(proto::ErrorCode error)>;

  BatchProducer(BrokerShard& here, PeerShard& peers, const Sharded<BatchProducer>& all);
  ~BatchProducer();
  BatchProducer(const BatchProducer&) = delete;
  BatchProducer& operator=(const BatchProducer&) = delete;

  // The batch must follow the topic's rules (prepare.h). `done` runs once on this shard, possibly inside the call.
  void produce(const TopicInfo& topic, const PartitionInfo& partition, std::vector<uint8_t> batch, Callback done);

 private:
  struct Transfer;
  struct Append;

  void produce_remotely(const TopicInfo& topic, const PartitionInfo& partition, std::vector<uint8_t> batch,
                        Callback done);
  // These three run on the leader's shard.
  void start_append(Transfer& transfer);
  static bool append(Append& pending, Partition& partition);
  static void finish_append(Append& pending);

  BrokerShard& here_;
  PeerShard& peers_;
  const Sharded<BatchProducer>& all_;
  std::list<Transfer> transfers_;    // This shard has sent these batches to the shards of their leaders.
  std::list<Append> appends_;        // These batches wait for their commit in this shard's partitions.
  std::map<int32_t, Peer> brokers_;  // The key is the broker id.
};

}  // namespace pelton::broker::share
