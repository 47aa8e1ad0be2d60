#include "broker/data/dead_letter/dead_letter_batch.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string_view>
#include <utility>

#include "proto/records/batch_builder.h"

namespace pelton::broker::share {
namespace {

// Only a single record makes a batch larger.
constexpr size_t kDeadLetterBatchBytes = size_t{1} << 20;

// Finds records at ascending offsets in the bytes of a log. It opens only the batches that contain one of them.
class SourceRecords {
 public:
  explicit SourceRecords(Bytes source) {
    for (Bytes rest = source; rest.size() >= proto::kBatchHeaderSize;) {
      const auto size = proto::peek_batch_size(rest);
      if (!size || *size < proto::kBatchHeaderSize || *size > rest.size()) break;
      batches_.emplace_back(rest.first(*size));
      rest = rest.subspan(*size);
    }
  }

  // Returns the offset from which the source has to be read again.
  [[nodiscard]] int64_t end_offset() const { return batches_.empty() ? INT64_MAX : batches_.back().next_offset(); }

  // The result is valid until the next call. It has neither a key nor a value if there is no such record.
  proto::RecordView find(int64_t offset) {
    while (current_ < batches_.size() && batches_[current_].last_offset() < offset) {
      ++current_;
      records_.reset();
    }
    if (current_ == batches_.size() || batches_[current_].base_offset() > offset) return {};
    const proto::BatchView& batch = batches_[current_];
    if (!records_) {
      records_ = open(batch);
      has_record_ = records_->next(record_);
    }
    while (has_record_ && batch.offset_of(record_) < offset) has_record_ = records_->next(record_);
    return has_record_ && batch.offset_of(record_) == offset ? record_ : proto::RecordView{};
  }

 private:
  proto::RecordIterator open(const proto::BatchView& batch) {
    if (batch.control() || !proto::validate(batch.bytes(), {.origin = proto::BatchOrigin::kLog})) return {{}, 0};
    if (batch.codec() == proto::Codec::kNone) return batch.records();
    plain_.clear();
    if (!proto::decompress(batch.codec(), batch.records_bytes(), output_limit(batch.size()), plain_)) return {{}, 0};
    return {plain_, batch.count()};
  }

  std::vector<proto::BatchView> batches_;
  size_t current_ = 0;
  std::vector<uint8_t> plain_;
  std::optional<proto::RecordIterator> records_;
  proto::RecordView record_;
  bool has_record_ = false;
};

proto::RecordHeader text_header(std::string_view key, std::string_view value) {
  return {as_bytes(key), as_bytes(value)};
}

std::string_view cause_text(DeadLetters::Cause cause) {
  return cause == DeadLetters::Cause::kRejected ? "Offset rejected by client."
                                                : "Offset delivery count exceeded the threshold.";
}

// Returns the offset after the last record that it has added.
int64_t add_dead_letters(const DeadLetterInput& input, proto::BatchBuilder& batch) {
  SourceRecords source(input.source);
  const std::string partition = std::to_string(input.partition);
  // The margin of 1/16 is for the topic's codec, which enlarges incompressible records.
  const size_t limit = std::min(input.rules.largest_batch / 16 * 15, kDeadLetterBatchBytes);
  for (const DeadRange& range : input.ranges) {
    const std::string delivery_count = std::to_string(range.delivery_count);
    for (int64_t offset = range.first_offset; offset <= range.last_offset; ++offset) {
      const bool first = batch.count() == 0;
      if (!first && offset >= source.end_offset()) return offset;
      const std::string offset_text = std::to_string(offset);
      const std::array headers{text_header("__dlq.errors.topic", input.topic),
                               text_header("__dlq.errors.partition", partition),
                               text_header("__dlq.errors.offset", offset_text),
                               text_header("__dlq.errors.group", input.group_id),
                               text_header("__dlq.errors.delivery.count", delivery_count),
                               text_header("__dlq.errors.message", cause_text(range.cause))};
      const proto::RecordView original = source.find(offset);
      // A compacted topic rejects a record without a key. This key is unique, so it replaces no other dead letter.
      std::string own_key;
      proto::RecordContent without_copy{.headers = headers};
      if (input.rules.records.key_needed) {
        own_key = fmt::format("{}:{}:{}:{}", input.group_id, input.topic, partition, offset);
        without_copy.key = as_bytes(own_key);
      }
      proto::RecordContent record{
          .key = original.key ? original.key : without_copy.key, .value = original.value, .headers = headers};
      if (proto::kBatchHeaderSize + proto::record_size(record) > input.rules.largest_batch) record = without_copy;
      record.offset_delta = batch.count();
      if (!first && batch.uncompressed_size() + proto::record_size(record) > limit) return offset;
      batch.append(input.now_ms, record.key, record.value, headers);
    }
  }
  return input.ranges.back().last_offset + 1;
}

}  // namespace

DeadLetterBatch build_dead_letters(const DeadLetterInput& input, proto::CodecContexts* contexts) {
  proto::BatchBuilder builder;
  DeadLetterBatch batch{.end_offset = add_dead_letters(input, builder)};
  CHECK(builder.build(batch.bytes).has_value(), "a batch without compression can be built");
  if (batch.bytes.size() > input.rules.largest_batch) return {batch.end_offset, proto::ErrorCode::kMessageTooLarge};
  PreparedBatch prepared = prepare(batch.bytes, input.rules, {.max_output = batch.bytes.size()}, contexts);
  // A record that fits only without the topic's codec stays uncompressed.
  if (prepared.error == proto::ErrorCode::kMessageTooLarge) return batch;
  batch.error = prepared.error;
  if (!prepared.rebuilt.empty()) batch.bytes = std::move(prepared.rebuilt);
  return batch;
}

}  // namespace pelton::broker::share
