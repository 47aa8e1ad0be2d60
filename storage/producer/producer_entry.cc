#include "storage/producer/producer_entry.h"

#include <algorithm>
#include <utility>

#include "proto/records/batch.h"

namespace pelton::storage {

int32_t ProducerBatch::first_sequence() const {
  if (last_sequence < 0) return proto::kNoSequence;
  if (last_sequence >= offset_delta) return last_sequence - offset_delta;
  return INT32_MAX - (offset_delta - last_sequence) + 1;
}

const ProducerBatch* ProducerEntry::find(int16_t of_epoch, int32_t first_sequence, int32_t last_sequence) const {
  if (of_epoch != epoch) return nullptr;
  for (size_t i = 0; i < count_; ++i) {
    const ProducerBatch& batch = batches_[i];
    if (batch.first_sequence() == first_sequence && batch.last_sequence == last_sequence) return &batch;
  }
  return nullptr;
}

void ProducerEntry::set_epoch(int16_t to) {
  if (epoch == to) return;
  epoch = to;
  count_ = 0;
}

void ProducerEntry::add(const ProducerBatch& batch) {
  if (count_ == kBatches) {
    std::move(batches_.begin() + 1, batches_.end(), batches_.begin());
    --count_;
  }
  batches_[count_++] = batch;
  last_timestamp = batch.timestamp;
}

}  // namespace pelton::storage
