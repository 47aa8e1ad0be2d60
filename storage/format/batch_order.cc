#include "storage/format/batch_order.h"

#include "proto/records/batch.h"

namespace pelton::storage {

std::optional<Bytes> ordered_batches(Bytes records, int64_t log_end, bool log_is_empty) {
  int64_t expected = log_end;
  proto::BatchIterator batches(records);
  while (const std::optional<proto::BatchView> batch = batches.next()) {
    const Bytes rest = records.subspan(batches.position());
    if (rest.size() < sizeof(int64_t)) {
      const size_t before = batches.position() - batch->size();
      return batch->base_offset() > expected && before > 0 ? records.first(before) : records;
    }
    const auto following = load_be<int64_t>(rest.data());
    const bool displaced = batch->base_offset() < expected && !log_is_empty && batch->count() > 0 &&
                           proto::wrapping_difference(following, expected) == int64_t{batch->last_offset_delta()} + 1;
    if (displaced || following <= batch->last_offset()) return std::nullopt;
    expected = batch->next_offset();
  }
  return records;
}

bool epochs_descend(Bytes records, int32_t last_epoch) {
  proto::BatchIterator batches(records);
  while (const std::optional<proto::BatchView> batch = batches.next()) {
    const int32_t epoch = batch->partition_leader_epoch();
    if (epoch == proto::kNoPartitionLeaderEpoch) continue;
    if (epoch < last_epoch) return true;
    last_epoch = epoch;
  }
  return false;
}

}  // namespace pelton::storage
