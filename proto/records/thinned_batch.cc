#include "proto/records/thinned_batch.h"

#include <algorithm>

namespace pelton::proto {

ThinnedBatch::ThinnedBatch(const BatchView& original, std::optional<int64_t> delete_horizon)
    : original_(original),
      base_timestamp_(delete_horizon.value_or(original.base_timestamp())),
      has_horizon_(delete_horizon.has_value() || original.has_delete_horizon()) {}

void ThinnedBatch::keep(const RecordView& record) {
  int64_t timestamp = original_.timestamp_of(record);
  max_timestamp_ = std::max(max_timestamp_, timestamp);
  headers_.clear();
  RecordHeaderIterator headers = record.headers();
  for (RecordHeader header; headers.next(header);) headers_.push_back(header);
  append_record({.timestamp_delta = wrapping_difference(timestamp, base_timestamp_),
                 .offset_delta = record.offset_delta,
                 .key = record.key,
                 .value = record.value,
                 .headers = headers_},
                records_);
  ++count_;
}

Result<void, CompressionError> ThinnedBatch::finish(std::vector<uint8_t>& out) const {
  size_t start = out.size();
  Bytes header = original_.bytes().first(kBatchHeaderSize);
  out.insert(out.end(), header.begin(), header.end());
  Codec codec = count_ > 0 ? original_.codec() : Codec::kNone;
  if (count_ > 0) {
    if (auto done = compress(codec, records_, out); !done) {
      out.resize(start);
      return done;
    }
  }
  uint8_t* to = out.data() + start;
  int attributes = (original_.attributes() & ~kAttributeCodecMask) | static_cast<int>(codec);
  if (has_horizon_) attributes |= kAttributeDeleteHorizon;
  if (!of_producer_) {
    attributes &= ~(kAttributeTransactional | kAttributeControl);
    store_be<int64_t>(to + 43, kNoProducerId);
    store_be<int16_t>(to + 51, kNoProducerEpoch);
    store_be<int32_t>(to + 53, kNoSequence);
  }
  // Of a batch without records the old time stays, so that the log's time does not go back.
  bool same_time = count_ == 0 || original_.log_append_time();
  store_be<int32_t>(to + 8, static_cast<int32_t>(out.size() - start - kBatchLengthEnd));
  store_be<int16_t>(to + 21, static_cast<int16_t>(attributes));
  store_be<int64_t>(to + 27, base_timestamp_);
  store_be<int64_t>(to + 35, same_time ? original_.max_timestamp() : max_timestamp_);
  store_be<int32_t>(to + 57, count_);
  store_be<uint32_t>(to + 17, BatchView(Bytes(out).subspan(start)).computed_crc());
  return {};
}

}  // namespace pelton::proto
