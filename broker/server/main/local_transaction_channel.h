// The TransactionChannel between the shards of one broker.
//
// Each call belongs to a request or to a transaction, whose memory limits therefore bound the calls.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "broker/core/shard/transaction_channel.h"
#include "broker/replica/partition/partition.h"

namespace pelton::broker {

struct BrokerShard;

class LocalTransactionChannel : public coordinator::TransactionChannel {
 public:
  explicit LocalTransactionChannel(BrokerShard& here) : here_(here) {}
  virtual ~LocalTransactionChannel() = default;

  void add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done) override;
  void write_markers(const coordinator::Marker& marker, std::vector<coordinator::TransactionPartition> partitions,
                     MarkersCallback done) override;
  void find_transactions(std::vector<int64_t> producer_ids, StatusCallback done) override;
  void next_producer_id(ProducerIdCallback done) override;

 protected:
  [[nodiscard]] BrokerShard& broker() const { return here_; }

 private:
  BrokerShard& here_;
};

// Appends a marker to a partition of this shard, through the group coordinator if the partition is one of
// __consumer_offsets. `done` and `expected` are as in MarkerWriter::write.
void write_local_marker(BrokerShard& here, Uuid topic_id, int32_t index, const coordinator::Marker& marker,
                        coordinator::ErrorCallback done,
                        const std::optional<storage::ActiveProducer>& expected = std::nullopt);

}  // namespace pelton::broker
