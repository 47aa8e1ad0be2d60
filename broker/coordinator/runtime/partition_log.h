// PartitionLog: a Partition as a coordinator's log. Owner shard and lifetime: those of the
// coordinator partition, which goes before the partition does.
#pragma once

#include "broker/coordinator/runtime/coordinator_log.h"

namespace pelton::broker::coordinator {

class PartitionLog final : public CoordinatorLog {
 public:
  PartitionLog(Partition& partition, int32_t leader_epoch);

  int32_t partition_index() const override { return index_; }
  int32_t leader_epoch() const override { return leader_epoch_; }
  int64_t start_offset() const override;
  int64_t next_offset() const override;
  size_t max_batch_bytes() const override;
  bool under_min_isr() const override { return partition_.under_min_isr(); }
  bool intact() const override;
  Status read(int64_t offset, BatchVisitor& visitor) override;
  proto::ErrorCode append(MutableBytes batch, int64_t now_ms, int16_t transaction_version) override;
  storage::TransactionStanding transaction_standing(int64_t producer_id, int16_t epoch) const override;
  std::optional<storage::ActiveProducer> find_producer(int64_t producer_id) const override;
  void wait_committed(CommitWaiter& waiter) override;

 private:
  Partition& partition_;
  const int32_t index_;
  const int32_t leader_epoch_;
  const uint32_t generation_;
};

}  // namespace pelton::broker::coordinator
