// CoordinatorLog: what the runtime needs of a partition's log. The broker's Partition stands behind
// it; in tests a log in memory.
//
// Owner shard: that of the partition.
#pragma once

#include <cstdint>
#include <optional>

#include "broker/replica/partition/partition.h"
#include "proto/messages/error_code.h"
#include "reactor/base/bytes.h"
#include "reactor/base/result.h"

namespace pelton::broker::coordinator {

class BatchVisitor {
 public:
  // False ends the reading.
  virtual bool visit(Bytes batch) = 0;

 protected:
  ~BatchVisitor() = default;
};

class CoordinatorLog {
 public:
  virtual ~CoordinatorLog() = default;
  virtual int32_t partition_index() const = 0;
  virtual int32_t leader_epoch() const = 0;
  virtual int64_t start_offset() const = 0;
  // Where the next record goes.
  virtual int64_t next_offset() const = 0;
  // The largest batch it takes.
  virtual size_t max_batch_bytes() const = 0;
  // Returns whether the ISR is below min.insync.replicas, so that nothing can be committed now.
  virtual bool under_min_isr() const = 0;
  // Returns whether kKafkaStorageError is temporary, as for a full disk. The log then holds nothing of the batches that
  // got this error, and they may be appended again.
  virtual bool intact() const = 0;
  // Whole batches from `offset` on; blocking.
  virtual Status read(int64_t offset, BatchVisitor& visitor) = 0;
  // The bytes stay in place until the waiter for their last offset has been called.
  virtual proto::ErrorCode append(MutableBytes batch, int64_t now_ms, int16_t transaction_version) = 0;
  virtual storage::TransactionStanding transaction_standing(int64_t producer_id, int16_t epoch) const = 0;
  virtual std::optional<storage::ActiveProducer> find_producer(int64_t producer_id) const = 0;
  virtual void wait_committed(CommitWaiter& waiter) = 0;
};

}  // namespace pelton::broker::coordinator
