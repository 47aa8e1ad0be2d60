#include "storage/format/placeholders.h"

#include <algorithm>

#include "proto/records/batch_header.h"

namespace pelton::storage {

bool is_placeholder(const proto::BatchView& batch) {
  return batch.size() == proto::kBatchHeaderSize && batch.count() == 0 && !batch.has_producer_id() &&
         batch.max_timestamp() == proto::kNoTimestamp && batch.crc() == batch.computed_crc();
}

int32_t epoch_to_stamp(const LeaderEpochs& epochs, int64_t offset) { return std::max(epochs.epoch_of(offset), 0); }

void append_placeholders(int64_t first, int64_t end, const LeaderEpochs& epochs, std::vector<uint8_t>& out) {
  while (first < end) {
    const auto later = std::ranges::upper_bound(epochs.entries(), first, {}, &LeaderEpochEntry::start_offset);
    const int64_t epoch_end = later == epochs.entries().end() ? end : std::min(end, later->start_offset);
    const int64_t offsets = std::min(epoch_end - first, kMaxPlaceholderOffsets);
    out.resize(out.size() + proto::kBatchHeaderSize);
    proto::write_batch_header(MutableBytes(out).last(proto::kBatchHeaderSize),
                              {.base_offset = first,
                               .partition_leader_epoch = epoch_to_stamp(epochs, first),
                               .last_offset_delta = static_cast<int32_t>(offsets - 1)});
    first += offsets;
  }
}

}  // namespace pelton::storage
