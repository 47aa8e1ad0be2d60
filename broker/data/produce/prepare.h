// From a batch as the client sent it to the batch that the log takes: its records are checked, its largest
// timestamp is set right, and it is written anew where the topic wants another codec.
//
// The checks of the whole produce path keep Apache Kafka's order. The partition and the permission come first, then the
// framing (exactly one batch with magic 2, and zstd only from Produce version 7 on), and then acks and the
// transactional id. The batch's header, size and CRC follow, then each record's form, key, offset delta and timestamp,
// and then the size after recompression. Last, the log checks the producer's epoch and sequence, and the segment size.
//
// Pure: no clock, no log; any thread, which must own the batch's bytes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <vector>

#include "broker/data/produce/record_check.h"
#include "proto/compression/compression.h"
#include "reactor/base/bytes.h"
#include "storage/file/log_config.h"

namespace pelton::broker {

// What a topic makes of the batches it gets.
struct BatchRules {
  RecordRules records;
  std::optional<proto::Codec> codec;  // nullopt: as the producer sent it
  proto::CompressionLevels levels;
  size_t largest_batch = 0;           // max.message.bytes

  static BatchRules of(const storage::LogConfig& config, int64_t now_ms);
  proto::Codec target(const proto::BatchView& batch) const { return codec.value_or(batch.codec()); }
};

struct PreparedBatch {
  proto::ErrorCode error = proto::ErrorCode::kNone;
  std::string_view why;                // a literal, when there is an error
  std::vector<RecordError> errors;
  // What to append: the client's bytes, or `rebuilt`.
  MutableBytes batch;
  std::vector<uint8_t> rebuilt;
  // The limit of output was too small, or the batch must be rebuilt and may not be: nothing was changed,
  // and it has to be prepared again with more.
  bool needs_more = false;
  bool exceeds_output = false;  // The records decompress to more than PrepareLimits::max_output.
  uint64_t plain_bytes = 0;
};

// How much work is allowed.
struct PrepareLimits {
  size_t max_output = 0;    // decompressed bytes
  bool may_rebuild = true;
  bool final = true;        // too much output is the client's fault, not a reason to ask again
};

// A client's batch of so many bytes may decompress to this in any configuration. ProduceJob allows more if
// socket.request.max.bytes is larger.
inline constexpr size_t kLeastOutput = size_t{20} << 20;
inline constexpr size_t kMostGrowth = 20;
inline size_t output_limit(size_t batch_size) { return std::max(kLeastOutput, batch_size * kMostGrowth); }

// `batch` has passed proto::validate.
PreparedBatch prepare(MutableBytes batch, const BatchRules& rules, const PrepareLimits& limits,
                      proto::CodecContexts* contexts);

}  // namespace pelton::broker
