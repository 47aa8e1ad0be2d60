#include "broker/data/remote_metadata/metadata_batches.h"

#include <vector>

#include "broker/data/produce/prepare.h"
#include "proto/records/batch.h"

namespace pelton::broker {
namespace {

bool visit_metadata_batch(const proto::BatchView& batch, const MetadataVisitor& visit) {
  if (batch.control()) return true;
  std::vector<uint8_t> plain;
  const bool compressed = batch.codec() != proto::Codec::kNone;
  if (compressed && !proto::decompress(batch.codec(), batch.records_bytes(), output_limit(batch.size()), plain))
    return false;
  proto::RecordIterator records(compressed ? Bytes(plain) : batch.records_bytes(), batch.count());
  for (proto::RecordView record; records.next(record);) visit(batch.offset_of(record), record.value.value_or(Bytes()));
  return records.status().has_value();
}

}  // namespace

std::optional<storage::MetadataBatchId> visit_metadata_records(Bytes batches, const MetadataVisitor& visit,
                                                               int64_t end) {
  std::optional<storage::MetadataBatchId> last;
  while (batches.size() >= proto::kBatchHeaderSize) {
    const auto size = proto::peek_batch_size(batches);
    if (!size || *size > batches.size()) break;
    const auto batch = proto::validate(batches.first(*size), {.origin = proto::BatchOrigin::kLog});
    if (!batch || batch->base_offset() >= end || !visit_metadata_batch(*batch, visit)) break;
    last = {batch->base_offset(), batch->next_offset(), batch->partition_leader_epoch(), batch->crc()};
    batches = batches.subspan(*size);
  }
  return last;
}

}  // namespace pelton::broker
