#include "broker/control/cluster/history_check.h"

#include "proto/records/batch.h"

namespace pelton::broker {

int64_t history_probe_offset(MetadataPosition known) { return known.end_offset - (known.batch_crc < 0 ? 0 : 1); }

History judge_history(MetadataPosition known, const proto::FetchResponse::PartitionData& response) {
  if (known.end_offset == 0) return History::kUnknown;
  if (response.diverging_epoch.epoch >= 0) return History::kLost;
  if (response.snapshot_id.end_offset >= 0) {
    if (response.log_start_offset < known.end_offset) return History::kLost;
    // The log of a controller that was restored from an equal copy starts exactly here.
    return response.log_start_offset == known.end_offset ? History::kContinued : History::kUnknown;
  }
  if (known.batch_crc < 0) return History::kContinued;
  if (response.records.bytes.size() < proto::kBatchHeaderSize) return History::kLost;
  return proto::BatchView(response.records.bytes).crc() == known.batch_crc ? History::kContinued : History::kLost;
}

}  // namespace pelton::broker
