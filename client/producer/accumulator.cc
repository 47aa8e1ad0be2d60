#include "client/producer/accumulator.h"

#include <algorithm>
#include <mutex>
#include <utility>

#include "client/producer/reporter.h"

namespace pelton::client::detail::produce {
namespace {

// These are the steps of Kafka's compression ratio estimator.
constexpr float kRatioImprovingStep = 0.005F;
constexpr float kRatioWorseningStep = 0.05F;
// Before compression, a batch holds at most this multiple of batch.size.
constexpr size_t kMaxBatchGrowth = 8;

}  // namespace

Accumulator::Accumulator(const ProducerConfig& config, Io& io, std::function<void()> wake_sender)
    : config_(config),
      io_(io),
      wake_sender_(std::move(wake_sender)),
      pool_(config.buffer_bytes, config.batch_bytes, [this] { begin_flush(); }),
      partitioner_(config, io.random()) {}

Error Accumulator::append(Topic& topic, const Append& request) {
  Batch* spare = nullptr;
  for (;;) {
    Partition& partition =
        request.partition == kStickyPartition ? sticky_partition(topic) : topic.partition(request.partition);
    bool wake = false;
    std::unique_lock lock(partition.mutex);
    Outcome outcome = append_locked(partition, request, spare, wake);
    lock.unlock();
    if (wake) wake_sender_();
    if (outcome == Outcome::kPartitionChanged) continue;
    if (outcome == Outcome::kNeedsBatch) {
      // The allocation may wait, so it happens without the lock, and the next round checks everything again.
      Expected<Batch*> batch = allocate(request);
      if (!batch) return batch.error();
      spare = *batch;
      continue;
    }
    if (spare != nullptr) pool_.release(spare);
    return outcome == Outcome::kClosed ? closed_error() : Error();
  }
}

Accumulator::Outcome Accumulator::append_locked(Partition& partition, const Append& request, Batch*& spare,
                                                bool& wake) {
  Topic& topic = partition.topic;
  const bool sticky = request.partition == kStickyPartition;
  if (sticky && topic.sticky.load(std::memory_order_relaxed) != &partition) return Outcome::kPartitionChanged;
  auto leave_partition = [&] {
    partition.sticky_bytes = 0;
    topic.sticky.store(nullptr, std::memory_order_relaxed);
  };

  const bool oversized = request.sized.batch_bytes() > config_.batch_bytes;
  Batch* batch = partition.queue.empty() || partition.queue.back().full ? nullptr : &partition.queue.back();
  if (batch != nullptr &&
      (oversized || !make_room(topic, *batch, batch->record_bytes(request.sized, request.timestamp)))) {
    mark_full(partition, *batch, wake);
    batch = nullptr;
  }
  size_t bytes_before = 0;
  if (batch != nullptr) {
    bytes_before = estimated_bytes(topic, batch->size());
  } else {
    // The sticky partition changes between batches, so that no half-filled batch is left behind.
    if (sticky && partition.sticky_bytes > 0 && partition.sticky_bytes >= config_.batch_bytes) {
      leave_partition();
      return Outcome::kPartitionChanged;
    }
    if (spare == nullptr) return Outcome::kNeedsBatch;
    if (!outstanding_.add(*spare, request.was_parked)) return Outcome::kClosed;
    batch = std::exchange(spare, nullptr);
    batch->created_ns = io_.now_ns();
    if (partition.queue.empty()) announce(partition, wake);
    partition.queue.push_back(*batch);
    partition.queued_batches.fetch_add(1, std::memory_order_relaxed);
  }

  batch->append(request.sized, request.timestamp, std::move(request.callback));
  size_t bytes = estimated_bytes(topic, batch->size());
  if (oversized || bytes >= config_.batch_bytes) mark_full(partition, *batch, wake);
  if (sticky) {
    partition.sticky_bytes += bytes - std::min(bytes, bytes_before);
    if (partition.sticky_bytes >= 2 * config_.batch_bytes) leave_partition();
  }
  return Outcome::kAppended;
}

bool Accumulator::make_room(const Topic& topic, Batch& batch, size_t record_bytes) {
  if (estimated_bytes(topic, batch.size()) + record_bytes > config_.batch_bytes) return false;
  if (batch.size() + record_bytes <= batch.capacity()) return true;
  // The records are expected to compress well enough to fit. No record here exceeds batch.size, so doubling suffices.
  size_t capacity = 2 * batch.capacity();
  return capacity <= kMaxBatchGrowth * config_.batch_bytes && pool_.try_grow(batch, capacity);
}

void Accumulator::observe_compression(Topic& topic, float ratio) {
  float estimate = topic.compression_ratio.load(std::memory_order_relaxed);
  float step = ratio > estimate ? kRatioWorseningStep : -kRatioImprovingStep;
  topic.compression_ratio.store(std::max(estimate + step, ratio), std::memory_order_relaxed);
}

Expected<Batch*> Accumulator::allocate(const Append& request) {
  size_t bytes = std::max(config_.batch_bytes, request.sized.batch_bytes());
  if (!request.was_parked) return pool_.acquire(bytes, request.budget);
  if (Batch* batch = pool_.overdraw(bytes)) return batch;
  return Error(ErrorCode::kBufferExhausted, "buffer.memory had no room for the record within max.block.ms");
}

Partition& Accumulator::sticky_partition(Topic& topic) {
  Partition* current = topic.sticky.load(std::memory_order_acquire);
  if (current != nullptr) return *current;
  Partition& chosen = partitioner_.choose(topic, config_.availability_timeout_ms > 0 ? io_.now_ns() : 0);
  return topic.sticky.compare_exchange_strong(current, &chosen) ? chosen : *current;
}

void Accumulator::mark_full(Partition& partition, Batch& batch, bool& wake) {
  batch.full = true;
  if (&batch == &partition.queue.front()) announce(partition, wake);
}

void Accumulator::announce(Partition& partition, bool& wake) {
  if (std::exchange(partition.announced, true)) return;
  partition.next_announced = announced_.load(std::memory_order_relaxed);
  while (!announced_.compare_exchange_weak(partition.next_announced, &partition)) {
  }
  wake = true;
}

void Accumulator::collect_changes(std::vector<Partition*>& changed) {
  changed.clear();
  for (Partition* partition = announced_.exchange(nullptr); partition != nullptr;) {
    changed.push_back(partition);
    std::lock_guard lock(partition->mutex);
    partition->announced = false;
    partition = partition->next_announced;
  }
  std::ranges::reverse(changed);
}

uint64_t Accumulator::begin_flush() {
  // Repeating a flush must not wake the sender, or a loop that alternates flush() and poll() would never sleep.
  uint64_t previous = outstanding_.flushed_ticket();
  uint64_t ticket = outstanding_.begin_flush();
  if (ticket != previous) wake_sender_();
  return ticket;
}

std::optional<QueueHead> Accumulator::peek(Partition& partition) {
  std::lock_guard lock(partition.mutex);
  if (partition.queue.empty()) return std::nullopt;
  const Batch& head = partition.queue.front();
  return QueueHead{head.full, head.created_ns, head.ticket};
}

Batch* Accumulator::take(Partition& partition, size_t max_bytes) {
  std::lock_guard lock(partition.mutex);
  if (partition.queue.empty() || partition.queue.front().size() > max_bytes) return nullptr;
  Batch* batch = &partition.queue.front();
  partition.queue.pop_front();
  partition.totals.taken_records += static_cast<uint64_t>(batch->count());
  partition.queued_batches.fetch_sub(1, std::memory_order_relaxed);
  return batch;
}

void Accumulator::retire(Batch* batch) {
  // The entry moves to a placeholder, so that the memory is available again by the time that a flush returns.
  Outstanding::Entry placeholder;
  outstanding_.replace(*batch, placeholder);
  pool_.release(batch);
  outstanding_.remove(placeholder);
}

}  // namespace pelton::client::detail::produce
