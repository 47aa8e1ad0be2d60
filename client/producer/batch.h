// Batch: the records of one record batch v2, encoded in place, and their callbacks.
//
// While a batch is in its partition's queue, the partition's lock guards it. Afterwards it belongs to the loop thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "client/producer/outstanding.h"
#include "client/producer/prefetch.h"
#include "client/producer/receipts.h"
#include "pelton/producer.h"
#include "proto/compression/compression.h"
#include "proto/records/batch.h"
#include "proto/wire/varint.h"
#include "reactor/base/bytes.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::client::detail::produce {

struct ProducerIdentity {
  int64_t id = proto::kNoProducerId;
  int16_t epoch = proto::kNoProducerEpoch;

  [[nodiscard]] bool valid() const { return id >= 0; }
  friend bool operator==(const ProducerIdentity&, const ProducerIdentity&) = default;
};

// These give the results of proto::varint_size() and proto::put_varint(). Nearly all numbers in a record are positive
// and take one or two bytes, and a predictable branch is several times cheaper than the general computation.
inline size_t number_bytes(uint64_t number) {
  if (number < 64) return 1;
  if (number < 8192) [[likely]]
    return 2;
  return proto::varint_size(static_cast<int64_t>(number));
}

inline uint8_t* put_number(uint8_t* to, uint64_t number) {
  if (number < 64) {
    to[0] = static_cast<uint8_t>(2 * number);
    return to + 1;
  }
  if (number >= 8192) [[unlikely]]
    return proto::put_varint(to, static_cast<int64_t>(number));
  to[0] = static_cast<uint8_t>(2 * number | 0x80);
  to[1] = static_cast<uint8_t>(number >> 6);
  return to + 2;
}

// A record with the encoded size of its key, value and headers.
struct SizedRecord {
  explicit SizedRecord(const ProducerRecord& source)
      : record(source), payload_bytes(field_bytes(source.key) + field_bytes(source.value) + 1) {
    if (source.headers.empty()) [[likely]]
      return;
    payload_bytes += number_bytes(source.headers.size()) - 1;
    for (const Header& header : source.headers) payload_bytes += field_bytes(header.key) + field_bytes(header.value);
  }

  // Returns Kafka's upper bound for a batch with only this record, which the size limits apply to.
  [[nodiscard]] size_t batch_bytes() const { return proto::kBatchHeaderSize + kMaxRecordOverhead + payload_bytes; }

  const ProducerRecord& record;
  size_t payload_bytes;

 private:
  static constexpr size_t kMaxRecordOverhead = 21;
  static size_t field_bytes(const NullableBytes& field) {
    return field ? number_bytes(field->size()) + field->size() : 1;
  }
};

// The working memory for compression, which all batches of a producer share on the loop thread.
struct Compressor {
  proto::Codec codec = proto::Codec::kNone;
  proto::CompressionLevels levels;
  proto::CodecContexts contexts;
  std::vector<uint8_t> output;
};

// What the sender knows about a batch that has left the queue.
struct BatchProgress {
  enum class Stage : uint8_t { kUnsent, kInFlight, kDone };
  [[nodiscard]] bool possibly_written() const { return unrefuted_attempts > 0 || whole_may_be_written; }

  Stage stage = Stage::kUnsent;
  bool sent_alone = false;  // No other batch of the partition was in flight when the last attempt began.
  int32_t sequence = proto::kNoSequence;
  int32_t retries = 0;
  int32_t unrefuted_attempts = 0;     // This many attempts may have put the records in the log.
  bool whole_may_be_written = false;  // The batch is part of a split batch with such attempts.
  uint64_t attempt_id = 0;
  uint64_t retry_at_ns = 0;
  int32_t leader = -1;  // The leader and its epoch are those of the last attempt.
  int32_t leader_epoch = -1;
  Error error;  // Until the batch is done, this is the error of the last attempt.
  int64_t base_offset = -1;
  int64_t log_append_time = proto::kNoTimestamp;
};

class Batch : public ListHook<Batch>, public Outstanding::Entry {
 public:
  explicit Batch(size_t capacity);
  // Empties the batch, but keeps its memory.
  void clear();
  void grow(size_t capacity);

  [[nodiscard]] size_t capacity() const { return capacity_; }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] int32_t count() const { return static_cast<int32_t>(receipts_.size()); }
  [[nodiscard]] size_t largest_record() const { return largest_record_; }
  Receipts& receipts() { return receipts_; }
  // Keeps the result of seal() valid, even if the batch ends. Only the loop thread may hold the pointer.
  [[nodiscard]] std::shared_ptr<const void> share_bytes() const { return bytes_; }

  // Returns the bytes that append() would add.
  [[nodiscard]] size_t record_bytes(const SizedRecord& sized, int64_t timestamp) const {
    size_t body = body_bytes(sized, timestamp);
    return number_bytes(body) + body;
  }
  // The capacity must suffice, and the batch must not have been compressed.
  void append(const SizedRecord& sized, int64_t timestamp, DeliveryCallback&& callback) {
    const ProducerRecord& record = sized.record;
    const uint64_t delta = timestamp_delta(timestamp);
    const size_t index = receipts_.size();
    uint8_t* to = put_number(bytes_.get() + size_, body_bytes(sized, timestamp));
    *to++ = 0;  // Records have no attributes.
    to = put_number(put_number(to, delta), index);
    to = put_field(put_field(to, record.key), record.value);
    to = record.headers.empty() ? put_number(to, 0) : put_headers(to, record.headers);
    size_ = static_cast<size_t>(to - bytes_.get());
    if (index == 0) [[unlikely]]
      start(timestamp);
    max_timestamp_ = std::max(max_timestamp_, timestamp);
    largest_record_ = std::max(largest_record_, sized.batch_bytes());
    receipts_.add(std::move(callback), timestamp);
    prefetch_ahead(to, 1024);
    prefetch_ahead(to, 1024 + 64);
  }

  // Replaces the records with their compressed form. It does nothing without a codec, or when called again.
  Error compress(Compressor& compressor);
  // Returns the compressed size of the records divided by their plain size.
  [[nodiscard]] float compression_ratio() const;
  // Writes the header, and returns the complete batch.
  Bytes seal(ProducerIdentity identity, bool transactional = false);
  // Moves the records and callbacks to two batches of about half the count. It returns nothing if it fails.
  std::vector<std::unique_ptr<Batch>> split();

  uint64_t created_ns = 0;
  size_t charged_bytes = 0;  // The batch holds this much of buffer.memory.
  bool reusable = false;     // The pool may keep the batch.
  bool full = false;         // The batch takes no more records.
  BatchProgress progress;

 private:
  [[gnu::noinline]] void start(int64_t base_timestamp);
  [[gnu::noinline]] static uint8_t* put_headers(uint8_t* to, const std::vector<Header>& headers);
  [[nodiscard]] uint64_t timestamp_delta(int64_t timestamp) const {
    return receipts_.size() == 0 ? 0 : static_cast<uint64_t>(timestamp - base_timestamp_);
  }
  [[nodiscard]] size_t body_bytes(const SizedRecord& sized, int64_t timestamp) const {
    return 1 + number_bytes(timestamp_delta(timestamp)) + number_bytes(receipts_.size()) + sized.payload_bytes;
  }
  static uint8_t* put_field(uint8_t* to, const NullableBytes& field) {
    if (!field) return proto::put_varint(to, -1);
    const std::string_view bytes = *field;
    to = put_number(to, bytes.size());
    if (!bytes.empty()) std::memcpy(to, bytes.data(), bytes.size());
    return to + bytes.size();
  }
  [[nodiscard]] Bytes records() const { return Bytes(bytes_.get(), size_).subspan(proto::kBatchHeaderSize); }

  std::shared_ptr<uint8_t[]> bytes_;
  size_t capacity_;
  size_t size_ = proto::kBatchHeaderSize;
  Receipts receipts_;
  int64_t base_timestamp_ = proto::kNoTimestamp;
  int64_t max_timestamp_ = proto::kNoTimestamp;
  size_t largest_record_ = 0;
  proto::Codec codec_ = proto::Codec::kNone;
  size_t plain_record_bytes_ = 0;  // It is set by compress().
};

// A list does not own its batches. Each batch ends in BatchPool::release().
using BatchList = IntrusiveList<Batch, Batch>;

}  // namespace pelton::client::detail::produce
