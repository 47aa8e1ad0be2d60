#include "broker/coordinator/runtime/partition_log.h"

#include <algorithm>
#include <utility>

#include "proto/records/batch.h"
#include "storage/log/core/active_producers.h"

namespace pelton::broker::coordinator {

PartitionLog::PartitionLog(Partition& partition, int32_t leader_epoch)
    : partition_(partition),
      index_(partition.id().partition),
      leader_epoch_(leader_epoch),
      generation_(partition.log_generation()) {}

bool PartitionLog::intact() const {
  return !partition_.retired() && partition_.log_generation() == generation_ && !partition_.log().failed();
}

int64_t PartitionLog::start_offset() const { return partition_.log().log_start_offset(); }

int64_t PartitionLog::next_offset() const { return partition_.log().next_offset(); }

size_t PartitionLog::max_batch_bytes() const {
  const storage::LogConfig& config = partition_.config();
  return static_cast<size_t>(std::min(config.max_message_bytes, config.segment_bytes));
}

// Past the high watermark lies what a failed write or sync left behind: a crash may take it back, so that
// no answer may be made of it.
Status PartitionLog::read(int64_t offset, BatchVisitor& visitor) {
  int64_t committed = partition_.high_watermark().offset;
  int64_t next = 0;
  const Status outcome = partition_.log().for_each_batch(offset, [&](Bytes bytes) {
    const proto::BatchView batch(bytes);
    // A replicated log checks these batches itself. `offset` stays before the previous batch, which may be the bad one.
    if (!partition_.is_replicated() &&
        (batch.base_offset() < next || batch.next_offset() > next_offset() || batch.crc() != batch.computed_crc())) {
      partition_.suspect_damage({offset, bytes.size()});
    }
    offset = std::max(offset, std::exchange(next, batch.next_offset()));
    return next <= committed && visitor.visit(bytes);
  });
  if (!outcome) partition_.suspect_damage({offset});
  return outcome;
}

proto::ErrorCode PartitionLog::append(MutableBytes batch, int64_t now_ms, int16_t transaction_version) {
  return partition_.append(batch, storage::AppendOrigin::kCoordinator, now_ms, transaction_version).error;
}

storage::TransactionStanding PartitionLog::transaction_standing(int64_t producer_id, int16_t epoch) const {
  return partition_.log().producers().transaction_standing(producer_id, epoch);
}

std::optional<storage::ActiveProducer> PartitionLog::find_producer(int64_t producer_id) const {
  return partition_.log().producers().find(producer_id);
}

void PartitionLog::wait_committed(CommitWaiter& waiter) { partition_.wait_committed(waiter); }

}  // namespace pelton::broker::coordinator
