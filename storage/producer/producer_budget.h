// ProducerBudget counts the producers that all logs of a broker remember, and decides whether a log may add one.
// See "Producer state" in docs/design/produce.md.
//
// Any thread may use it. Only the addition or removal of a producer touches it, so shards that compete can each exceed
// a threshold by one producer.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>

namespace pelton::storage {

class ProducerBudget {
 public:
  // This covers a node of ProducerMap and the spare room of its chunk.
  static constexpr size_t kBytesPerProducer = 208;
  // A log can always have this many producers, even if replication or loading has exceeded the budget.
  static constexpr size_t kGuaranteedPerLog = 16;
  // A log admits no more producers than this, which bounds the size of a snapshot.
  static constexpr size_t kMaxPerLog = size_t{1} << 18;
  // A producer may repeat a batch for this long after its last write, so it is not idle before.
  static constexpr int64_t kRetryWindowMs = 300'000;

  explicit ProducerBudget(size_t bytes = SIZE_MAX) : limit_(bytes / kBytesPerProducer) {}

  // These three count producers.
  [[nodiscard]] size_t used() const { return admitted_.load() + replayed_.load(); }
  [[nodiscard]] size_t limit() const { return limit_; }
  // Returns the mean of the admitted counts. It weights each log by its producers, so quiet logs hardly lower it.
  [[nodiscard]] size_t typical_count() const;

  [[nodiscard]] bool nearly_full() const { return used() >= limit_ * 7 / 8; }
  // Returns whether a log that has admitted `count` of its producers may add one. Replayed producers may be history, so
  // they do not count.
  [[nodiscard]] bool admits(size_t count) const;

  // Returns true for one caller when idle producers have to be evicted. That caller must call end_eviction().
  bool begin_eviction();
  [[nodiscard]] bool above_eviction_target() const { return used() > limit_ * 11 / 16; }
  void end_eviction() { evicting_ = false; }
  // No eviction begins during a pause.
  void set_eviction_paused(bool paused) { paused_ = paused; }

 private:
  friend class ProducerCharge;

  const size_t limit_;
  std::atomic<size_t> admitted_ = 0;
  std::atomic<size_t> replayed_ = 0;
  std::atomic<size_t> squares_ = 0;  // This is the sum of the squares of all logs' admitted counts.
  std::atomic<bool> evicting_ = false;
  std::atomic<bool> paused_ = false;
};

// ProducerCharge is one log's part of the budget, which its destructor returns.
class ProducerCharge {
 public:
  explicit ProducerCharge(std::shared_ptr<ProducerBudget> budget);
  ProducerCharge(const ProducerCharge&) = delete;
  ProducerCharge& operator=(const ProducerCharge&) = delete;
  ~ProducerCharge();

  [[nodiscard]] ProducerBudget& budget() const { return *budget_; }
  [[nodiscard]] size_t admitted() const { return admitted_; }
  // With `replays`, an increase counts as replayed. A decrease takes the replayed producers first, as the oldest.
  void set(size_t count, bool replays = false);

 private:
  std::shared_ptr<ProducerBudget> budget_;
  size_t admitted_ = 0;
  size_t replayed_ = 0;
};

}  // namespace pelton::storage
