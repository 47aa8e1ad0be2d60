// TransactionRecovery ends the open transactions in one shard's logs for which no coordinator will write a marker.
//
// A power loss leaves such a transaction when it removes a commit marker that was not synced, and a directory of Apache
// Kafka may contain one. Every transaction that is open when its log is loaded is compared with the coordinators'
// state. Only a single node runs it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "broker/core/shard/metadata_listener.h"
#include "broker/core/shard/transaction_channel.h"
#include "broker/replica/partition/partition.h"
#include "broker/replica/partition/replica_listener.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

enum class TransactionFate : uint8_t {
  kCoordinated,  // Its coordinator will end it.
  kCommit,
  kAbort,
};

// Decides what becomes of a transaction of `producer_epoch` that is open in `partition`. `status` is null if no
// coordinator knows the producer.
TransactionFate fate_of_transaction(const coordinator::TransactionPartition& partition, int16_t producer_epoch,
                                    const coordinator::TransactionStatus* status);

class TransactionRecovery final : public MetadataListener, public ReplicaListener {
 public:
  explicit TransactionRecovery(BrokerShard& here);

  // Collects the open transactions of all partitions, at startup and when __transaction_state has been deleted.
  void on_catalog_applied(BrokerShard& here) override;
  void on_log_opened(Partition& partition) override { collect(partition); }

 private:
  struct OpenTransaction {
    Uuid topic_id;
    int32_t index;
    storage::ActiveProducer producer;  // The log's state when the coordinators were last queried.
  };

  void collect(Partition& partition);
  void schedule(uint64_t delay_ns);
  void begin_round();
  void on_status(proto::ErrorCode error, const std::vector<coordinator::TransactionStatus>& found);
  void resolve(const OpenTransaction& open, const coordinator::TransactionStatus* status);
  void finish_one();

  BrokerShard& here_;
  bool started_ = false;
  Uuid state_topic_;  // It is zero while __transaction_state does not exist.
  std::deque<OpenTransaction> unresolved_;
  std::deque<OpenTransaction> deferred_;  // These transactions are checked again after a delay.
  std::vector<OpenTransaction> round_;
  size_t pending_ = 0;  // It counts the query and the markers of the current round.
  uint64_t retry_delay_ns_ = 0;
  Timer timer_ = Timer::bind<&TransactionRecovery::begin_round>(this);
};

}  // namespace pelton::broker
