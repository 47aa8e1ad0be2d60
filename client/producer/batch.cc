#include "client/producer/batch.h"

#include <optional>
#include <string>

#include "proto/records/batch_header.h"
#include "proto/records/record.h"
#include "reactor/base/check.h"

namespace pelton::client::detail::produce {
namespace {

NullableBytes nullable_text(const std::optional<Bytes>& bytes) {
  return bytes ? NullableBytes(as_text(*bytes)) : std::nullopt;
}

ProducerRecord producer_record_of(const proto::RecordView& view) {
  ProducerRecord record{.key = nullable_text(view.key), .value = nullable_text(view.value)};
  proto::RecordHeaderIterator headers = view.headers();
  for (proto::RecordHeader header; headers.next(header);) {
    record.headers.push_back({as_text(header.key), nullable_text(header.value)});
  }
  return record;
}

}  // namespace

Batch::Batch(size_t capacity) : bytes_(std::make_shared_for_overwrite<uint8_t[]>(capacity)), capacity_(capacity) {}

void Batch::clear() {
  receipts_.clear();
  // The callbacks of very small records take many times the memory of the records, and are not charged for.
  if (receipts_.allocated_bytes() > 8 * capacity_) receipts_ = Receipts();
  // A batch can expire while a connection is still writing it.
  if (bytes_.use_count() > 1) reusable = false;
  size_ = proto::kBatchHeaderSize;
  max_timestamp_ = proto::kNoTimestamp;
  largest_record_ = 0;
  codec_ = proto::Codec::kNone;
  full = false;
  progress = {};
}

void Batch::start(int64_t base_timestamp) {
  base_timestamp_ = base_timestamp;
  // One allocation suffices if the other records are like the first, even if this use of the batch ends early.
  if (receipts_.allocated_bytes() > 0) return;
  receipts_.reserve(capacity_ / std::max(records().size(), sizeof(DeliveryCallback)) + 1);
}

uint8_t* Batch::put_headers(uint8_t* to, const std::vector<Header>& headers) {
  to = put_number(to, headers.size());
  for (const Header& header : headers) to = put_field(put_field(to, header.key), header.value);
  return to;
}

void Batch::grow(size_t capacity) {
  auto larger = std::make_shared_for_overwrite<uint8_t[]>(capacity);
  std::ranges::copy(records(), larger.get() + proto::kBatchHeaderSize);
  bytes_ = std::move(larger);
  capacity_ = capacity;
}

Error Batch::compress(Compressor& compressor) {
  if (compressor.codec == codec_) return {};
  std::vector<uint8_t>& output = compressor.output;
  output.clear();
  proto::CompressStream stream(compressor.codec, compressor.levels, output, INT32_MAX - 65'536, &compressor.contexts,
                               records().size());
  auto result = stream.write(records());
  if (result) result = stream.finish();
  if (!result) {
    return {ErrorCode::kSystem, "The batch could not be compressed: " + std::string(to_string(result.error()))};
  }
  codec_ = compressor.codec;
  plain_record_bytes_ = records().size();
  size_t size = proto::kBatchHeaderSize + output.size();
  if (size > capacity_) {  // Incompressible records grow by the codec's framing.
    grow(size);
    reusable = false;
  }
  std::ranges::copy(output, bytes_.get() + proto::kBatchHeaderSize);
  size_ = size;
  return {};
}

float Batch::compression_ratio() const {
  if (codec_ == proto::Codec::kNone) return 1;
  return static_cast<float>(records().size()) / static_cast<float>(plain_record_bytes_);
}

Bytes Batch::seal(ProducerIdentity identity, bool transactional) {
  auto attributes =
      static_cast<int16_t>(static_cast<int>(codec_) | (transactional ? proto::kAttributeTransactional : 0));
  MutableBytes whole(bytes_.get(), size_);
  proto::write_batch_header(whole, {.attributes = attributes,
                                    .last_offset_delta = count() - 1,
                                    .base_timestamp = base_timestamp_,
                                    .max_timestamp = max_timestamp_,
                                    .producer_id = identity.id,
                                    .producer_epoch = identity.epoch,
                                    .base_sequence = progress.sequence,
                                    .count = count()});
  return whole;
}

std::vector<std::unique_ptr<Batch>> Batch::split() {
  std::vector<std::unique_ptr<Batch>> parts;
  std::vector<uint8_t> decompressed;
  Bytes plain = records();
  if (codec_ != proto::Codec::kNone) {
    if (!proto::decompress(codec_, plain, plain_record_bytes_, decompressed)) return parts;
    plain = decompressed;
  }
  proto::RecordIterator iterator(plain, count());
  size_t index = 0;
  receipts_.drain([&](DeliveryCallback& callback, int64_t timestamp) {
    if (index == 0 || index == receipts_.size() / 2) {
      parts.push_back(std::make_unique<Batch>(proto::kBatchHeaderSize + plain.size() / 2));
      parts.back()->created_ns = created_ns;
    }
    proto::RecordView view;
    bool decoded = iterator.next(view);
    CHECK(decoded, "the producer can read the records that it has encoded");
    ProducerRecord record = producer_record_of(view);
    SizedRecord sized(record);
    Batch& part = *parts.back();
    size_t needed = part.size() + part.record_bytes(sized, timestamp);
    if (needed > part.capacity()) part.grow(needed + needed / 4);
    part.append(sized, timestamp, std::move(callback));
    ++index;
  });
  return parts;
}

}  // namespace pelton::client::detail::produce
