#include "client/consumer/record_reader.h"

#include <algorithm>
#include <cstring>
#include <functional>
#include <optional>
#include <utility>

#include "client/call/queries.h"
#include "proto/records/batch_builder.h"
#include "proto/wire/varint.h"

namespace pelton::client {
namespace {

Error corrupt_batch(std::string_view reason) { return {ErrorCode::kCorruptMessage, std::string(reason)}; }

// The functions below return the place after what they have read, or null if it is malformed.
const uint8_t* read_field(const uint8_t* at, const uint8_t* end, NullableBytes& field) {
  int32_t size = 0;
  at = proto::read_varint(at, end, size);
  if (at == nullptr || size > end - at) return nullptr;
  if (size < 0) {
    field.reset();
    return at;
  }
  field.emplace(reinterpret_cast<const char*>(at), static_cast<size_t>(size));
  return at + size;
}

template <class Visit>
const uint8_t* read_headers(const uint8_t* at, const uint8_t* end, Visit visit) {
  int32_t count = 0;
  at = proto::read_varint(at, end, count);
  if (at == nullptr || count < 0) return nullptr;
  for (; count > 0; --count) {
    NullableBytes key, value;
    at = read_field(at, end, key);
    if (at == nullptr || !key) return nullptr;
    at = read_field(at, end, value);
    if (at == nullptr) return nullptr;
    visit(Header{*key, value});
  }
  return at;
}

// Sets the key, value and headers of `record`. Its offset and timestamp become the deltas to those of the batch.
[[gnu::noinline]] const uint8_t* read_record(const uint8_t* at, const uint8_t* limit, ConsumerRecord& record) {
  int32_t offset_delta = 0;
  int32_t size = 0;
  at = proto::read_varint(at, limit, size);
  if (at == nullptr || size <= 0 || size > limit - at) return nullptr;
  const uint8_t* end = at + size;
  at = proto::read_varint(at + 1, end, record.timestamp);  // The first byte holds unused attributes.
  if (at != nullptr) at = proto::read_varint(at, end, offset_delta);
  if (at != nullptr) at = read_field(at, end, record.key);
  if (at != nullptr) at = read_field(at, end, record.value);
  if (at == nullptr) return nullptr;
  record.offset = offset_delta;
  if (end - at == 1 && *at == 0) return end;
  record.encoded_headers = as_text({at, end});
  return read_headers(at, end, [](const Header&) {}) == end ? end : nullptr;
}

// Reads a varint of one or two bytes without undoing its zigzag encoding. A longer one gives kLongVarint or more.
constexpr uint32_t kLongVarint = 1 << 14;
[[gnu::always_inline]] inline uint32_t read_short_varint(const uint8_t*& at) {
  uint32_t value = *at++;
  return value < 0x80 ? value : value - 0x80 + (uint32_t{*at++} << 7);
}

// Does the work of read_record() with fewer instructions for the usual record, which has short numbers and no headers.
// It returns null for all others. Bounds are checked once per length, so it also declines the last record of a batch.
[[gnu::always_inline]] inline const uint8_t* read_usual_record(const uint8_t* at, const uint8_t* limit,
                                                               ConsumerRecord& record) {
  constexpr ptrdiff_t kSlack = 8;  // The attributes and three short varints fit into it.
  constexpr uint32_t kNull = 1;
  if (limit - at < kSlack) return nullptr;
  uint32_t size = read_short_varint(at);
  if (size >= kLongVarint || size % 2 != 0 || size / 2 + kSlack > limit - at) return nullptr;
  const uint8_t* end = at++ + size / 2;
  uint32_t timestamp = read_short_varint(at), offset = read_short_varint(at), key = read_short_varint(at);
  if (key / 2 >= end - at) return nullptr;
  const uint8_t* key_bytes = at;
  at += key / 2;
  uint32_t value = read_short_varint(at);
  if ((timestamp | offset | key | value) >= kLongVarint || (key % 2 != 0 && key != kNull) || value % 2 != 0 ||
      end - at != value / 2 + 1 || end[-1] != 0) {
    return nullptr;
  }
  record.timestamp = proto::unzigzag(timestamp);
  record.offset = proto::unzigzag(offset);
  if (key != kNull) record.key.emplace(reinterpret_cast<const char*>(key_bytes), key / 2);
  record.value.emplace(reinterpret_cast<const char*>(at), value / 2);
  return end;
}

// Fills `records` from the front of `bytes`, up to the first malformed record, and returns their number. This loop is
// kept apart from all other work so that its variables stay in registers.
[[gnu::noinline]] size_t read_many_records(Bytes& bytes, std::span<ConsumerRecord> records) {
  const uint8_t* at = bytes.data();
  const uint8_t* const limit = at + bytes.size();
  for (ConsumerRecord& record : records) {
    const uint8_t* next = read_usual_record(at, limit, record);
    if (next == nullptr) [[unlikely]] {
      next = read_record(at, limit, record);
      if (next == nullptr) return static_cast<size_t>(&record - records.data());
    }
    at = next;
  }
  bytes = {at, limit};
  return records.size();
}

}  // namespace

std::vector<Header> ConsumerRecord::headers() const {
  std::vector<Header> result;
  if (encoded_headers.empty()) return result;
  Bytes bytes = as_bytes(encoded_headers);
  read_headers(bytes.data(), bytes.data() + bytes.size(), [&](const Header& header) { result.push_back(header); });
  return result;
}

namespace detail {

RangeSummary summarize_range(Bytes range, Position start) {
  RangeSummary summary{.end = start};
  proto::BatchIterator batches(range);
  while (auto batch = batches.next()) {
    int32_t delta = batch->last_offset_delta();
    if (batch->base_offset() < 0 || delta < 0 || batch->base_offset() >= INT64_MAX - delta || batch->count() < 0) {
      summary.error = corrupt_batch("a batch has invalid offsets or a negative record count");
      return summary;
    }
    summary.batches = range.first(batches.position());
    summary.records += static_cast<size_t>(batch->count());
    if (batch->next_offset() > summary.end.offset) {
      summary.end = {batch->next_offset(), std::max(batch->partition_leader_epoch(), -1)};
    }
  }
  if (batches.error()) summary.error = corrupt_batch(to_string(*batches.error()));
  return summary;
}

Error reading_error(const TopicPartition& partition, Position position, const Error& cause) {
  return {cause.code(), "reading " + partition_name(partition) + " at offset " + std::to_string(position.offset) +
                            ": " + cause.message()};
}

Expected<Decompressor::Output> Decompressor::run(proto::Codec codec, Bytes compressed, size_t limit) {
  // One spare byte lets the stream report its end, or that it exceeds the limit.
  proto::DecompressStream stream(codec, compressed, limit, &contexts_);
  size_t capacity = std::min(compressed.size() * ratio_ + 256, limit + 1);
  auto buffer = std::make_shared_for_overwrite<uint8_t[]>(capacity);
  size_t size = 0;
  while (true) {
    if (size == capacity) {
      capacity = std::min(capacity * 2, limit + 1);
      auto larger = std::make_shared_for_overwrite<uint8_t[]>(capacity);
      std::memcpy(larger.get(), buffer.get(), size);
      buffer = std::move(larger);
    }
    auto count = stream.read({buffer.get() + size, capacity - size});
    if (!count && count.error() == proto::CompressionError::kTooLarge) {
      return Error(ErrorCode::kRecordTooLarge, "a batch exceeds pelton.max.decompressed.batch.bytes");
    }
    if (!count) return corrupt_batch("a batch does not decompress: " + std::string(to_string(count.error())));
    if (*count == 0) break;
    size += *count;
  }
  ratio_ = std::min<size_t>(size / (compressed.size() + 1) + 2, 32);
  Bytes bytes(buffer.get(), size);
  return Output{std::move(buffer), bytes};
}

RecordReader::RecordReader(Bytes batches, Position start, std::vector<AbortedTransaction> aborted)
    : batches_(batches), position_(start), aborted_(std::move(aborted)) {
  std::ranges::sort(aborted_, std::greater{}, &AbortedTransaction::first_offset);
}

Error RecordReader::read(const ConsumerConfig& config, const TopicPartition& partition, Decompressor& decompressor,
                         PolledRecords& out) {
  while (!finished() && out.records.size() < config.max_poll_records) {
    if (batch_.empty()) {
      if (out.opened_bytes >= kMaxOpenedBytes) break;
      if (Error error = open_batch(config, decompressor, out)) return error;
      if (batch_.empty()) continue;
    }
    if (decompressed_ && (out.memory.empty() || out.memory.back() != decompressed_)) {
      out.memory.push_back(decompressed_);
    }
    if (Error error = read_records(partition, config.max_poll_records, out.records)) return error;
  }
  return {};
}

// A batch that has no records for the application is closed again at once.
Error RecordReader::open_batch(const ConsumerConfig& config, Decompressor& decompressor, PolledRecords& out) {
  batch_ = batches_.first(proto::BatchView(batches_).size());
  batches_ = batches_.subspan(batch_.size());
  proto::BatchView batch(batch_);
  out.opened_bytes += batch_.size();
  if (config.check_crcs && batch.crc() != batch.computed_crc()) {
    return corrupt_batch("the CRC of the batch that ends at offset " + std::to_string(batch.last_offset()) +
                         " is wrong");
  }
  bool aborted = config.read_committed && is_aborted(batch);
  // A control batch matters only if it may end an aborted transaction.
  if (batch.count() == 0 || aborted != batch.control()) {
    close_batch();
    return {};
  }

  records_ = batch.records_bytes();
  records_left_ = static_cast<size_t>(batch.count());
  previous_delta_ = -1;
  if (batch.codec() != proto::Codec::kNone) {
    if (std::to_underlying(batch.codec()) >= proto::kCodecCount) return corrupt_batch("a batch has an unknown codec");
    auto plain = decompressor.run(batch.codec(), records_, config.max_decompressed_bytes);
    if (!plain) return plain.error();
    decompressed_ = std::move(plain->memory);
    records_ = plain->bytes;
    out.opened_bytes += records_.size();
  }
  return batch.control() ? read_marker(batch) : Error{};
}

bool RecordReader::is_aborted(const proto::BatchView& batch) {
  while (!aborted_.empty() && aborted_.back().first_offset <= batch.last_offset()) {
    aborting_producers_.insert(aborted_.back().producer_id);
    aborted_.pop_back();
  }
  return (batch.transactional() || batch.control()) && aborting_producers_.contains(batch.producer_id());
}

Error RecordReader::read_marker(const proto::BatchView& batch) {
  ConsumerRecord marker;
  std::optional<int16_t> type;
  if (read_record(records_.data(), records_.data() + records_.size(), marker) && marker.key) {
    type = proto::control_type(as_bytes(*marker.key));
  }
  if (!type) return corrupt_batch("a control record is malformed");
  if (*type == std::to_underlying(proto::ControlType::kAbort)) aborting_producers_.erase(batch.producer_id());
  close_batch();
  return {};
}

Error RecordReader::read_records(const TopicPartition& partition, size_t max_records,
                                 std::vector<ConsumerRecord>& out) {
  const proto::BatchView batch(batch_);
  const ConsumerRecord common{.topic = partition.topic,
                              .partition = partition.partition,
                              .leader_epoch = std::max(batch.partition_leader_epoch(), -1),
                              .log_append_time = batch.log_append_time()};
  // The header's count is untrusted, and a record has at least 7 bytes.
  const size_t size_before = out.size();
  out.resize(size_before + std::min({max_records - size_before, records_left_, records_.size() / 7 + 1}), common);
  const std::span<ConsumerRecord> added = std::span(out).subspan(size_before);
  size_t count = read_many_records(records_, added);
  records_left_ -= count;
  // The last record must end the batch.
  if (count > 0 && records_left_ == 0 && !records_.empty()) --count;

  const int64_t base_offset = batch.base_offset();
  const int64_t base_timestamp = common.log_append_time ? batch.max_timestamp() : batch.base_timestamp();
  const int64_t last_delta = batch.last_offset_delta();
  int64_t previous_delta = previous_delta_;
  size_t valid = 0;
  for (ConsumerRecord& record : added.first(count)) {
    if (record.offset <= previous_delta || record.offset > last_delta) break;
    previous_delta = std::exchange(record.offset, base_offset + record.offset);
    record.timestamp = common.log_append_time ? base_timestamp : proto::wrapping_add(base_timestamp, record.timestamp);
    ++valid;
  }
  previous_delta_ = previous_delta;

  bool malformed = valid < added.size();
  out.resize(size_before + valid);
  auto first = out.begin() + static_cast<ptrdiff_t>(size_before);
  out.erase(first, std::ranges::lower_bound(first, out.end(), position_.offset, {}, &ConsumerRecord::offset));
  if (out.size() > size_before) position_ = {out.back().offset + 1, common.leader_epoch};
  if (malformed) return corrupt_batch("a record is malformed");
  if (records_left_ == 0) close_batch();
  return {};
}

// Compaction may have removed the last records of the batch, so the position comes from the header.
void RecordReader::close_batch() {
  proto::BatchView batch(batch_);
  if (batch.next_offset() > position_.offset) {
    position_ = {batch.next_offset(), std::max(batch.partition_leader_epoch(), -1)};
  }
  batch_ = {};
  decompressed_.reset();
}

}  // namespace detail
}  // namespace pelton::client
