#include "storage/format/placeholders.h"

#include <algorithm>

#include "proto/records/batch_header.h"

namespace pelton::storage {
namespace {

constexpr int64_t kGapMarkerTimestamp = -2;

}  // namespace

bool is_placeholder(const proto::BatchView& batch) {
  return batch.size() == proto::kBatchHeaderSize && batch.count() == 0 && !batch.has_producer_id() &&
         batch.max_timestamp() == proto::kNoTimestamp && batch.crc() == batch.computed_crc();
}

bool is_gap_marker(const proto::BatchView& batch) {
  return batch.base_timestamp() == kGapMarkerTimestamp && is_placeholder(batch);
}

int32_t epoch_to_stamp(const LeaderEpochs& epochs, int64_t offset) { return std::max(epochs.epoch_of(offset), 0); }

void append_placeholders(int64_t first, int64_t end, const LeaderEpochs& epochs, std::vector<uint8_t>& out,
                         PlaceholderKind kind) {
  const int64_t timestamp = kind == PlaceholderKind::kGapMarker ? kGapMarkerTimestamp : proto::kNoTimestamp;
  while (first < end) {
    const auto later = std::ranges::upper_bound(epochs.entries(), first, {}, &LeaderEpochEntry::start_offset);
    const int64_t epoch_end = later == epochs.entries().end() ? end : std::min(end, later->start_offset);
    const int64_t offsets = std::min(epoch_end - first, kMaxPlaceholderOffsets);
    out.resize(out.size() + proto::kBatchHeaderSize);
    proto::write_batch_header(MutableBytes(out).last(proto::kBatchHeaderSize),
                              {.base_offset = first,
                               .partition_leader_epoch = epoch_to_stamp(epochs, first),
                               .last_offset_delta = static_cast<int32_t>(offsets - 1),
                               .base_timestamp = timestamp});
    first += offsets;
  }
}

std::vector<uint8_t> rest_of_gap_marker(const proto::BatchView& marker, int64_t offset) {
  if (marker.base_offset() < 0 || marker.base_offset() >= offset || marker.last_offset() < offset) return {};
  std::vector<uint8_t> rest(proto::kBatchHeaderSize);
  proto::write_batch_header(rest, {.base_offset = offset,
                                   .partition_leader_epoch = marker.partition_leader_epoch(),
                                   .last_offset_delta = static_cast<int32_t>(marker.last_offset() - offset),
                                   .base_timestamp = kGapMarkerTimestamp});
  return rest;
}

}  // namespace pelton::storage
