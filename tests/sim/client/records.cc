#include "tests/sim/client/records.h"

#include <fmt/format.h>

namespace pelton::sim {
namespace {

constexpr size_t kHead = 16;
constexpr size_t kLargestBatch = 1 << 20;

uint8_t filler_byte(const RecordId& id, size_t index) {
  return static_cast<uint8_t>(id.producer * 31 + id.partition * 7 + id.number + index * index);
}

Result<std::vector<LogRecord>, std::string_view> records_of(const proto::BatchView& batch) {
  std::vector<LogRecord> all;
  std::vector<uint8_t> plain;
  if (batch.count() == 0) return all;
  if (!proto::decompress(batch.codec(), batch.records_bytes(), kLargestBatch, plain))
    return std::unexpected("records that cannot be decompressed");
  proto::RecordIterator records(plain, batch.count());
  for (proto::RecordView view; records.next(view);) {
    LogRecord& record = all.emplace_back(batch.offset_of(view), batch.timestamp_of(view), batch.control(),
                                         batch.transactional());
    if (view.value && !batch.control()) {
      record.id = read_record_value(*view.value);
      if (!record.id) return std::unexpected("a value that nobody sent");
    }
    proto::RecordHeaderIterator headers = view.headers();
    for (proto::RecordHeader header; headers.next(header);)
      record.headers.emplace(as_text(header.key), as_text(header.value.value_or(Bytes())));
  }
  if (!records.status()) return std::unexpected(to_string(records.status().error()));
  return all;
}

// `take` returns what is wrong with a batch, or an empty text.
template <class Take>
Result<void, std::string> for_each_batch(Bytes bytes, Take take) {
  proto::BatchIterator walk(bytes);
  while (auto view = walk.next()) {
    auto wrong = [&](std::string_view what) {
      return std::unexpected(fmt::format("{} in the batch of {} bytes at byte {} of {}, base offset {}", what,
                                         view->size(), walk.position() - view->size(), bytes.size(),
                                         view->base_offset()));
    };
    auto batch = proto::validate(view->bytes().first(view->size()), {.origin = proto::BatchOrigin::kLog});
    if (!batch) return wrong(to_string(batch.error()));
    auto records = records_of(*batch);
    if (!records) return wrong(records.error());
    if (std::string_view mistake = take(*batch, *records); !mistake.empty()) return wrong(mistake);
  }
  if (!walk.error()) return {};
  return std::unexpected(fmt::format("{} at byte {} of {}", to_string(*walk.error()), walk.position(), bytes.size()));
}

}  // namespace

proto::Codec any_codec(World& world) {
  return world.chance(0.4) ? proto::Codec::kNone : static_cast<proto::Codec>(world.below(proto::kCodecCount));
}

std::vector<uint8_t> record_value(const RecordId& id, size_t filler) {
  std::vector<uint8_t> value(kHead + filler);
  store_be<uint32_t>(value.data(), id.producer);
  store_be<uint32_t>(value.data() + 4, id.partition);
  store_be<uint64_t>(value.data() + 8, id.number);
  for (size_t i = 0; i < filler; ++i) value[kHead + i] = filler_byte(id, i);
  return value;
}

std::optional<RecordId> read_record_value(Bytes value) {
  if (value.size() < kHead) return std::nullopt;
  RecordId id;
  id.producer = load_be<uint32_t>(value.data());
  id.partition = load_be<uint32_t>(value.data() + 4);
  id.number = load_be<uint64_t>(value.data() + 8);
  for (size_t i = kHead; i < value.size(); ++i)
    if (value[i] != filler_byte(id, i - kHead)) return std::nullopt;
  return id;
}

Result<std::vector<FetchedBatch>, std::string> read_batches(Bytes bytes) {
  std::vector<FetchedBatch> batches;
  auto read = for_each_batch(bytes, [&](const proto::BatchView& batch, const std::vector<LogRecord>& records) {
    FetchedBatch& fetched = batches.emplace_back();
    fetched.base_offset = batch.base_offset();
    fetched.next_offset = batch.next_offset();
    fetched.leader_epoch = batch.partition_leader_epoch();
    for (const LogRecord& record : records) {
      if (!record.id) return "a value that nobody sent";
      fetched.records.push_back(*record.id);
    }
    return fetched.next_offset - fetched.base_offset == std::ssize(records) ? "" : "fewer records than offsets";
  });
  if (!read) return std::unexpected(read.error());
  return batches;
}

Result<std::vector<LogRecord>, std::string> read_records(Bytes bytes) {
  std::vector<LogRecord> all;
  auto read = for_each_batch(bytes, [&](const proto::BatchView&, const std::vector<LogRecord>& records) {
    all.insert(all.end(), records.begin(), records.end());
    return "";
  });
  if (!read) return std::unexpected(read.error());
  return all;
}

}  // namespace pelton::sim
