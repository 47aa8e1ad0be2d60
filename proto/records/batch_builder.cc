#include "proto/records/batch_builder.h"

#include <algorithm>
#include <array>

#include "proto/records/batch_header.h"

namespace pelton::proto {
namespace {

constexpr int16_t kControlKeyVersion = 0;
constexpr int16_t kEndMarkerVersion = 0;

int16_t attributes_of(const BatchOptions& options) {
  int attributes = static_cast<int>(options.codec);
  if (options.transactional) attributes |= kAttributeTransactional;
  if (options.control) attributes |= kAttributeControl;
  return static_cast<int16_t>(attributes);
}

}  // namespace

void BatchBuilder::append(int64_t timestamp, std::optional<Bytes> key, std::optional<Bytes> value,
                          std::span<const RecordHeader> headers) {
  append_at(last_offset_delta_ + 1, timestamp, key, value, headers);
}

void BatchBuilder::append_at(int32_t offset_delta, int64_t timestamp, std::optional<Bytes> key,
                             std::optional<Bytes> value, std::span<const RecordHeader> headers) {
  CHECK(offset_delta > last_offset_delta_, "offsets ascend");
  if (count_ == 0) base_timestamp_ = timestamp;
  max_timestamp_ = count_ == 0 ? timestamp : std::max(max_timestamp_, timestamp);
  append_record({.timestamp_delta = wrapping_difference(timestamp, base_timestamp_),
                 .offset_delta = offset_delta,
                 .key = key,
                 .value = value,
                 .headers = headers},
                records_);
  last_offset_delta_ = offset_delta;
  ++count_;
}

void BatchBuilder::append_control(int64_t timestamp, ControlType type, Bytes value) {
  CHECK(options_.control);
  std::array<uint8_t, 4> key;
  store_be<int16_t>(key.data(), kControlKeyVersion);
  store_be<int16_t>(key.data() + 2, static_cast<int16_t>(type));
  append(timestamp, Bytes(key), value);
}

Result<void, CompressionError> BatchBuilder::build(std::vector<uint8_t>& out) const {
  CHECK(count_ > 0, "a batch has a record");
  size_t start = out.size();
  out.resize(start + kBatchHeaderSize);
  if (auto done = compress(options_.codec, records_, out); !done) {
    out.resize(start);
    return done;
  }
  write_header(MutableBytes(out).subspan(start));
  return {};
}

void BatchBuilder::write_header(MutableBytes batch) const {
  write_batch_header(batch, {.base_offset = options_.base_offset,
                             .partition_leader_epoch = options_.partition_leader_epoch,
                             .attributes = attributes_of(options_),
                             .last_offset_delta = last_offset_delta_,
                             .base_timestamp = base_timestamp_,
                             .max_timestamp = max_timestamp_,
                             .producer_id = options_.producer_id,
                             .producer_epoch = options_.producer_epoch,
                             .base_sequence = options_.base_sequence,
                             .count = count_});
}

void build_end_transaction_marker(BatchOptions options, int64_t timestamp, ControlType type,
                                  int32_t coordinator_epoch, std::vector<uint8_t>& out) {
  CHECK(type == ControlType::kAbort || type == ControlType::kCommit);
  options.codec = Codec::kNone;
  options.base_sequence = kNoSequence;
  options.transactional = true;
  options.control = true;
  std::array<uint8_t, 6> value;
  store_be<int16_t>(value.data(), kEndMarkerVersion);
  store_be<int32_t>(value.data() + 2, coordinator_epoch);
  BatchBuilder builder(options);
  builder.append_control(timestamp, type, value);
  CHECK(builder.build(out), "copying cannot fail");
}

std::optional<int16_t> control_type(Bytes key) {
  if (key.size() < 4 || load_be<int16_t>(key.data()) < kControlKeyVersion) return std::nullopt;
  return load_be<int16_t>(key.data() + 2);
}

}  // namespace pelton::proto
