// ProduceShard: what the Produce requests of one shard's connections share: the order of each connection,
// and how much decompressing the shard does itself. It also admits and ends transactions in the shard's partitions.
//
// Owner shard: one. Lifetime: its BrokerShard's.
#pragma once

#include <cstddef>
#include <cstdint>

#include "broker/core/common/notices.h"
#include "broker/core/shard/sharded.h"
#include "broker/data/produce/held_producers.h"
#include "broker/data/produce/marker_writer.h"
#include "broker/data/produce/produce_order.h"
#include "broker/data/produce/refused_batches.h"
#include "broker/data/produce/transaction_verifier.h"
#include "proto/compression/compression.h"

namespace pelton::broker {

class ConnectionSet;

class ProduceShard {
 public:
  // A shard opens compressed batches up to this size itself, as long as they stay below kInlineOutput, and
  // writes plain ones anew up to kInlineRebuild, unless the topic wants a high level: a few tenths of a
  // millisecond at most (gzip). What is more goes to the helper threads.
  static constexpr size_t kInlineBatch = 32 * 1024;
  static constexpr size_t kInlineOutput = 256 * 1024;
  static constexpr size_t kInlineRebuild = 4 * 1024;
  // So much a shard does in one turn of its loop; what is more goes to the helpers too.
  static constexpr size_t kInlinePerTurn = 1024 * 1024;
  // A batch that is written anew counts as so much of it.
  static constexpr size_t kRebuildWork = 32 * 1024;

  ProduceShard(BrokerShard& here, const Sharded<ConnectionSet>& connections, coordinator::TransactionChannel& channel,
               FindCoordinator find_coordinator);

  TransactionVerifier& verifier() { return verifier_; }
  RefusedBatches& refused() { return refused_; }
  HeldProducers& held() { return held_; }
  // The number of requests whose recompressed batches an OutputWatch has moved to the request memory.
  int& overdue_outputs() { return overdue_outputs_; }
  MarkerWriter& markers() { return markers_; }
  // Logs that the broker has ended the producer's open transaction without its coordinator.
  void log_hanging_transaction(const Partition& partition, const storage::ActiveProducer& producer, bool committed);

  // Closes a connection whose request waits for a write that does not return.
  void end_connection(ShardId origin, uint64_t id);

  ProduceOrder& order() { return order_; }
  proto::CodecContexts& contexts() { return contexts_; }

  // Whether there is time in this turn for a batch of this size.
  bool may_work_inline(uint64_t turn_ns, size_t batch_size) {
    if (turn_ns != turn_ns_) {
      turn_ns_ = turn_ns;
      left_ = kInlinePerTurn;
    }
    return batch_size <= left_;
  }
  void worked_inline(size_t bytes) { left_ -= bytes < left_ ? bytes : left_; }

 private:
  BrokerShard& here_;
  const Sharded<ConnectionSet>& connections_;
  RefusedBatches refused_;
  HeldProducers held_{here_, connections_};
  TransactionVerifier verifier_;
  MarkerWriter markers_;
  RepeatedNotice hanging_;
  ProduceOrder order_;
  proto::CodecContexts contexts_;
  int overdue_outputs_ = 0;
  uint64_t turn_ns_ = 0;
  size_t left_ = 0;
};

}  // namespace pelton::broker
