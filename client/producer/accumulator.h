// Accumulator: appends records to the open batches of their partitions, and hands the batches to the sender.
//
// Any thread may append. The sender learns of a partition only when its first batch appears or becomes full, so it
// never visits idle partitions.
#pragma once

#include <algorithm>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <utility>
#include <vector>

#include "client/producer/batch.h"
#include "client/producer/batch_pool.h"
#include "client/producer/outstanding.h"
#include "client/producer/partitioner.h"
#include "client/producer/producer_config.h"
#include "client/producer/topic.h"
#include "client/producer/wait_budget.h"
#include "reactor/core/io.h"

namespace pelton::client::detail::produce {

inline constexpr int32_t kStickyPartition = -1;

struct Append {
  const SizedRecord& sized;
  int32_t partition;
  int64_t timestamp;
  DeliveryCallback& callback;  // It is moved from only if the record is appended.
  WaitBudget& budget;
  bool was_parked = false;  // The record has already been accepted, so it may overdraw the pool and outlast close().
};

// Describes the first batch of a partition's queue.
struct QueueHead {
  bool full = false;
  uint64_t created_ns = 0;
  uint64_t ticket = 0;
};

class Accumulator {
 public:
  // `wake_sender` may be called on any thread.
  Accumulator(const ProducerConfig& config, Io& io, std::function<void()> wake_sender);

  Error append(Topic& topic, const Append& request);
  // Appends the record if nothing else has to happen: its batch exists, does not fill up, and stays the sticky one.
  bool append_quickly(Topic& topic, int32_t index, const SizedRecord& sized, int64_t timestamp,
                      DeliveryCallback& callback);
  // Ends the lingering of everything that has been accepted so far, and returns the ticket to wait for.
  uint64_t begin_flush();

  // The following methods are for the sender.
  // Replaces `changed` with the partitions whose first batch has appeared or become full since the last call.
  void collect_changes(std::vector<Partition*>& changed);
  static std::optional<QueueHead> peek(Partition& partition);
  // Removes the first batch, unless there is none or it is larger than `max_bytes`.
  static Batch* take(Partition& partition, size_t max_bytes = SIZE_MAX);
  // Frees a batch whose callbacks have run or moved to other batches.
  void retire(Batch* batch);
  static void observe_compression(Topic& topic, float ratio);

  BatchPool& pool() { return pool_; }
  Outstanding& outstanding() { return outstanding_; }
  StickyPartitioner& partitioner() { return partitioner_; }

 private:
  enum class Outcome { kAppended, kNeedsBatch, kPartitionChanged, kClosed };

  Outcome append_locked(Partition& partition, const Append& request, Batch*& spare, bool& wake);
  bool make_room(const Topic& topic, Batch& batch, size_t record_bytes);
  Expected<Batch*> allocate(const Append& request);
  Partition& sticky_partition(Topic& topic);
  [[nodiscard]] size_t estimated_bytes(const Topic& topic, size_t plain_bytes) const;
  void mark_full(Partition& partition, Batch& batch, bool& wake);
  void announce(Partition& partition, bool& wake);

  const ProducerConfig& config_;
  Io& io_;
  const std::function<void()> wake_sender_;
  Outstanding outstanding_;
  BatchPool pool_;
  StickyPartitioner partitioner_;
  std::atomic<Partition*> announced_{nullptr};  // A stack, linked through Partition::next_announced.
};

inline size_t Accumulator::estimated_bytes(const Topic& topic, size_t plain_bytes) const {
  if (config_.codec == proto::Codec::kNone) return plain_bytes;
  constexpr float kRatioSafetyFactor = 1.05F;
  double ratio = topic.compression_ratio.load(std::memory_order_relaxed) * kRatioSafetyFactor;
  return proto::kBatchHeaderSize +
         static_cast<size_t>(static_cast<double>(plain_bytes - proto::kBatchHeaderSize) * ratio);
}

inline bool Accumulator::append_quickly(Topic& topic, int32_t index, const SizedRecord& sized, int64_t timestamp,
                                        DeliveryCallback& callback) {
  const bool sticky = index == kStickyPartition;
  Partition* partition = sticky ? topic.sticky.load(std::memory_order_acquire) : &topic.partition(index);
  if (partition == nullptr) [[unlikely]]
    return false;
  std::lock_guard lock(partition->mutex);
  if (partition->queue.empty()) [[unlikely]]
    return false;
  Batch& batch = partition->queue.back();
  // This bound is larger than the record, so the exact rules are needed only near the limits.
  const size_t bound = sized.batch_bytes();
  const size_t bytes_before = estimated_bytes(topic, batch.size());
  if (batch.full || batch.size() + bound > batch.capacity() || bytes_before + 2 * bound >= config_.batch_bytes)
      [[unlikely]] {
    return false;
  }
  if (sticky && (topic.sticky.load(std::memory_order_relaxed) != partition ||
                 partition->sticky_bytes + 2 * bound >= 2 * config_.batch_bytes)) [[unlikely]] {
    return false;
  }
  batch.append(sized, timestamp, std::move(callback));
  if (sticky) partition->sticky_bytes += std::max(estimated_bytes(topic, batch.size()), bytes_before) - bytes_before;
  return true;
}

}  // namespace pelton::client::detail::produce
