// PartitionRead is one attempt to read one partition for a fetch. It checks the reader, and fills the slot with
// offsets, a slice and aborted transactions. It knows nothing of sessions or of waiting for records.
//
// It lives on the stack of the shard that owns the partition. After any wait, the caller starts over with a new one.
#pragma once

#include <cstdint>
#include <memory>

#include "broker/core/shard/broker_shard.h"
#include "broker/data/fetch/fetch_slot.h"
#include "broker/replica/partition/partition.h"
#include "storage/log/read/cold_read.h"

namespace pelton::broker {

class PartitionRead {
 public:
  // Clears the results of an earlier attempt from the slot.
  PartitionRead(BrokerShard& here, const FetchShard& owner, const FetchLimits& limits, FetchSlot& slot);

  // Returns null, and sets the slot's error, unless this broker serves the partition to the reader.
  Partition* find();
  // Sets the slot's offsets, and returns whether it may get records. The log must have been opened. Only a request's
  // first read shows a follower's progress.
  bool prepare(bool first_read);
  // Looks up the records that fit into a response that has `bytes_before` already. If that needs the disk, it only sets
  // the slot's `cold_bytes`.
  void read_cached(uint64_t bytes_before);
  // Looks up the records of a slot that has `granted_after`. Returns false if that waits for the disk, and then calls
  // resume(waiter) later.
  bool load(std::unique_ptr<storage::ColdRead>& cold, void* waiter, void (*resume)(void*));
  // Returns whether it has found all records up to the limit without the disk. It counts as no client's read.
  bool read_to_limit_at_once();

 private:
  [[nodiscard]] proto::ErrorCode check_role() const;
  // Both return false if the slot gets no records.
  bool check_divergence();
  bool apply_cluster_rules(bool first_read);
  void take_offsets();
  // Returns false if the reader is at the end of the log.
  bool begin_read();
  void end_read();
  [[nodiscard]] uint32_t max_bytes_after(uint64_t bytes_before) const;
  void read_records(uint64_t bytes_before);
  void mark_cold(bool has_news);
  void read_remote(uint32_t max_bytes, bool first_batch_whole, bool needed);
  // A consumer passes the placeholders below this offset. For other readers it is 0.
  [[nodiscard]] int64_t skip_end() const;
  [[nodiscard]] bool reaches_limit() const;
  // Shortens the slice to whole batches, and returns the offset after them, or -1.
  int64_t end_at_batch_boundary();
  void count_records();
  void watch_for_damage();
  void set_error(proto::ErrorCode error);
  [[nodiscard]] storage::Log& log() const { return partition_->log(); }

  BrokerShard& here_;
  const FetchShard& owner_;
  const FetchLimits& limits_;
  FetchSlot& slot_;
  Partition* partition_ = nullptr;
  bool first_read_ = false;
  const storage::LogPosition* limit_ = nullptr;
};

}  // namespace pelton::broker
