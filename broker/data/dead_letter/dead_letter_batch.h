// Builds one record batch for a dead-letter topic, in the format of KIP-1191. The function is pure and may decompress
// large batches, so it runs on the worker pool.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "broker/data/dead_letter/dead_letter_sink.h"
#include "broker/data/produce/prepare.h"

namespace pelton::broker::share {

struct DeadRange {
  int64_t first_offset = 0;
  int64_t last_offset = 0;
  int16_t delivery_count = 0;
  DeadLetters::Cause cause = DeadLetters::Cause::kRejected;
};

struct DeadLetterInput {
  std::string group_id;
  std::string topic;  // The topic and the partition are those of the source.
  int32_t partition = 0;
  int64_t now_ms = 0;
  BatchRules rules;               // These are the rules of the dead-letter topic.
  std::vector<DeadRange> ranges;  // They ascend, do not overlap, and are at least one.
  // It holds batches of the source from the first range on. Without a whole batch, no record is copied.
  std::vector<uint8_t> source;
};

struct DeadLetterBatch {
  // The batch covers the offsets of the ranges below this one, which include the first.
  int64_t end_offset = 0;
  proto::ErrorCode error = proto::ErrorCode::kNone;  // If it is set, the topic would reject these records.
  std::vector<uint8_t> bytes;
};

// A record has only its headers if the source no longer has it, or if its copy is too large for the topic.
DeadLetterBatch build_dead_letters(const DeadLetterInput& input, proto::CodecContexts* contexts);

}  // namespace pelton::broker::share
