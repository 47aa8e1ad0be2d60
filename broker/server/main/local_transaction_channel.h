// The TransactionChannel between the shards of one broker.
//
// A call travels to its target shard as a message and returns the same way. The calling shard's channel owns it
// throughout. Each call belongs to a request or to a transaction, whose memory limits therefore bound the calls.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "broker/core/shard/transaction_channel.h"
#include "broker/replica/partition/partition.h"
#include "reactor/base/intrusive_list.h"
#include "reactor/core/shard.h"

namespace pelton::broker {

struct BrokerShard;

class LocalTransactionChannel : public coordinator::TransactionChannel {
 public:
  explicit LocalTransactionChannel(BrokerShard& here);
  virtual ~LocalTransactionChannel();

  void add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done) override;
  void write_markers(const coordinator::Marker& marker, std::vector<coordinator::TransactionPartition> partitions,
                     MarkersCallback done) override;
  void find_transactions(std::vector<int64_t> producer_ids, StatusCallback done) override;
  void next_producer_id(ProducerIdCallback done) override;

  // Call this when the event loops have ended. No message is sent afterwards, because its shard may be gone.
  void close() { closed_ = true; }

 protected:
  [[nodiscard]] BrokerShard& broker() const { return here_; }
  [[nodiscard]] bool closed() const { return closed_; }

 private:
  struct Call;
  struct AddCall;
  struct MarkersCall;
  struct StatusCall;
  struct ProducerIdCall;

  void send(ShardId to, std::unique_ptr<Call> call);
  // Returns a call that has been served on this shard to its origin.
  void reply(Call& call);

  BrokerShard& here_;
  IntrusiveList<Call, LocalTransactionChannel> calls_;  // The list owns its elements.
  bool closed_ = false;
};

// Appends a marker to a partition of this shard, through the group coordinator if the partition is one of
// __consumer_offsets. `done` and `expected` are as in MarkerWriter::write.
void write_local_marker(BrokerShard& here, Uuid topic_id, int32_t index, const coordinator::Marker& marker,
                        coordinator::ErrorCallback done,
                        const std::optional<storage::ActiveProducer>& expected = std::nullopt);

}  // namespace pelton::broker
