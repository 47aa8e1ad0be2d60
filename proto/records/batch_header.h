// Writes the header of a record batch v2 in front of records that are already in place. batch.h describes the layout.
#pragma once

#include <cstdint>

#include "proto/records/batch.h"
#include "reactor/base/bytes.h"
#include "reactor/base/check.h"

namespace pelton::proto {

struct BatchHeaderFields {
  int64_t base_offset = 0;
  int32_t partition_leader_epoch = kNoPartitionLeaderEpoch;
  int16_t attributes = 0;
  int32_t last_offset_delta = 0;
  int64_t base_timestamp = kNoTimestamp;
  int64_t max_timestamp = kNoTimestamp;
  int64_t producer_id = kNoProducerId;
  int16_t producer_epoch = kNoProducerEpoch;
  int32_t base_sequence = kNoSequence;
  int32_t count = 0;
};

// `batch` is the whole batch, from which the length and the CRC are computed.
inline void write_batch_header(MutableBytes batch, const BatchHeaderFields& fields) {
  CHECK(batch.size() - kBatchLengthEnd <= INT32_MAX, "a batch fits the format");
  uint8_t* to = batch.data();
  store_be<int64_t>(to, fields.base_offset);
  store_be<int32_t>(to + 8, static_cast<int32_t>(batch.size() - kBatchLengthEnd));
  store_be<int32_t>(to + 12, fields.partition_leader_epoch);
  store_be<int8_t>(to + 16, kBatchMagic);
  store_be<int16_t>(to + 21, fields.attributes);
  store_be<int32_t>(to + 23, fields.last_offset_delta);
  store_be<int64_t>(to + 27, fields.base_timestamp);
  store_be<int64_t>(to + 35, fields.max_timestamp);
  store_be<int64_t>(to + 43, fields.producer_id);
  store_be<int16_t>(to + 51, fields.producer_epoch);
  store_be<int32_t>(to + 53, fields.base_sequence);
  store_be<int32_t>(to + 57, fields.count);
  store_be<uint32_t>(to + 17, BatchView(batch).computed_crc());
}

}  // namespace pelton::proto
