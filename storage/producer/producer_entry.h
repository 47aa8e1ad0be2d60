// ProducerEntry holds what a log remembers of one producer: its epoch, its last five batches and its open transaction.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>

namespace pelton::storage {

struct ProducerBatch {
  int32_t last_sequence = -1;
  int32_t offset_delta = 0;
  int64_t last_offset = -1;
  int64_t timestamp = -1;

  [[nodiscard]] int64_t first_offset() const { return last_offset - offset_delta; }
  [[nodiscard]] int32_t first_sequence() const;
};

class ProducerEntry {
 public:
  static constexpr size_t kBatches = 5;

  [[nodiscard]] bool empty() const { return count_ == 0; }
  // Returns the newest batch. The entry must not be empty.
  [[nodiscard]] const ProducerBatch& last() const { return batches_[size_t{count_} - 1]; }
  // Returns the batches before the newest one, oldest first.
  [[nodiscard]] std::span<const ProducerBatch> earlier() const {
    return {batches_.data(), empty() ? 0 : size_t{count_} - 1};
  }
  [[nodiscard]] const ProducerBatch* find(int16_t of_epoch, int32_t first_sequence, int32_t last_sequence) const;
  // A new epoch forgets the batches of the old one.
  void set_epoch(int16_t to);
  void add(const ProducerBatch& batch);

  int64_t last_timestamp = -1;
  int64_t transaction_first_offset = -1;  // It is -1 unless a transaction is open.
  int32_t coordinator_epoch = -1;
  int16_t epoch = -1;

 private:
  uint8_t count_ = 0;
  std::array<ProducerBatch, kBatches> batches_;
};

struct StoredProducer {
  int64_t id = -1;
  int64_t written_ms = 0;
  ProducerEntry entry;
};

}  // namespace pelton::storage
