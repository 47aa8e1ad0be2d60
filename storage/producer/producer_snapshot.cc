#include "storage/producer/producer_snapshot.h"

#include <algorithm>
#include <array>
#include <utility>

#include "proto/records/crc32c.h"
#include "storage/file/open_file.h"

namespace pelton::storage {
namespace {

constexpr size_t kHeaderSize = 2 + 4;  // version, CRC
constexpr size_t kCountSize = 4;
constexpr size_t kEntrySize = 8 + 2 + 4 + 8 + 4 + 8 + 4 + 8;

void encode_entry(int64_t id, const ProducerEntry& entry, const ProducerBatch& last, uint8_t* to) {
  store_be<int64_t>(to, id);
  store_be<int16_t>(to + 8, entry.epoch);
  store_be<int32_t>(to + 10, last.last_sequence);
  store_be<int64_t>(to + 14, last.last_offset);
  store_be<int32_t>(to + 22, last.offset_delta);
  store_be<int64_t>(to + 26, last.timestamp);
  store_be<int32_t>(to + 34, entry.coordinator_epoch);
  store_be<int64_t>(to + 38, entry.transaction_first_offset);
}

// An entry without batches has no last offset (its producer was fenced by a marker).
ProducerEntry decode_entry(const uint8_t* from, const ProducerEntry* earlier) {
  ProducerEntry entry = earlier != nullptr ? *earlier : ProducerEntry();
  entry.set_epoch(load_be<int16_t>(from + 8));
  ProducerBatch last{load_be<int32_t>(from + 10), load_be<int32_t>(from + 22),
                     load_be<int64_t>(from + 14), load_be<int64_t>(from + 26)};
  if (last.last_offset >= 0) entry.add(last);
  entry.last_timestamp = last.timestamp;
  entry.coordinator_epoch = load_be<int32_t>(from + 34);
  entry.transaction_first_offset = load_be<int64_t>(from + 38);
  return entry;
}

}  // namespace

ProducerCopy copy_producers(const ProducerState& state, bool all_batches) {
  ProducerCopy copy;
  // Counting the batches first would take a second pass. The pages of a large reserve are not touched.
  copy.entries.reserve(state.size() * kEntrySize * (all_batches ? ProducerEntry::kBatches : 1));
  state.for_each([&](int64_t id, const ProducerEntry& entry) {
    const auto add = [&](ProducerBatch batch, int64_t timestamp) {
      std::array<uint8_t, kEntrySize> bytes;
      batch.timestamp = timestamp;
      encode_entry(id, entry, batch, bytes.data());
      copy.entries.insert(copy.entries.end(), bytes.begin(), bytes.end());
    };
    for (size_t i = 0; all_batches && i < entry.earlier().size(); ++i) {
      // A batch's timestamp may be later than the producer's, and a reader must not let it outlive the last entry.
      add(entry.earlier()[i], std::min(entry.earlier()[i].timestamp, entry.last_timestamp));
    }
    add(entry.empty() ? ProducerBatch() : entry.last(), entry.last_timestamp);
  });
  return copy;
}

std::vector<uint8_t> encode_producer_snapshot(const ProducerCopy& copy) {
  // The position breaks ties, so the batches of one producer keep their order.
  std::vector<std::pair<int64_t, size_t>> order;
  order.reserve(copy.entries.size() / kEntrySize);
  for (size_t at = 0; at < copy.entries.size(); at += kEntrySize) {
    order.emplace_back(load_be<int64_t>(copy.entries.data() + at), at);
  }
  std::ranges::sort(order);
  std::vector<uint8_t> bytes(kHeaderSize + kCountSize + copy.entries.size());
  store_be<int16_t>(bytes.data(), kSnapshotVersion);
  store_be<int32_t>(bytes.data() + kHeaderSize, static_cast<int32_t>(order.size()));
  uint8_t* to = bytes.data() + kHeaderSize + kCountSize;
  for (const auto& [id, at] : order) to = std::copy_n(copy.entries.data() + at, kEntrySize, to);
  store_be<uint32_t>(bytes.data() + 2, proto::crc32c(Bytes(bytes).subspan(kHeaderSize)));
  return bytes;
}

std::vector<uint8_t> encode_producer_snapshot(const ProducerState& state, bool all_batches) {
  return encode_producer_snapshot(copy_producers(state, all_batches));
}

std::optional<ProducerState> decode_producer_snapshot(Bytes bytes) {
  if (bytes.size() < kHeaderSize + kCountSize) return std::nullopt;
  if (load_be<int16_t>(bytes.data()) != kSnapshotVersion) return std::nullopt;
  Bytes checked = bytes.subspan(kHeaderSize);
  if (load_be<uint32_t>(bytes.data() + 2) != proto::crc32c(checked)) return std::nullopt;
  int32_t count = load_be<int32_t>(checked.data());
  Bytes entries = checked.subspan(kCountSize);
  if (count < 0 || entries.size() != static_cast<size_t>(count) * kEntrySize) return std::nullopt;
  ProducerState state;
  for (; !entries.empty(); entries = entries.subspan(kEntrySize)) {
    const int64_t id = load_be<int64_t>(entries.data());
    state.put(id, decode_entry(entries.data(), state.find(id)));
  }
  return state;
}

Status write_producer_snapshot(FileSystem& files, const std::string& path, Bytes snapshot) {
  Result<OpenFile> file = OpenFile::open(files, path, OpenMode::kCreate);
  if (!file) return std::unexpected(file.error());
  if (Status cut = files.truncate(file->fd(), 0); !cut) return cut;
  iovec piece{const_cast<uint8_t*>(snapshot.data()), snapshot.size()};
  return files.pwritev(file->fd(), &piece, 1, 0);
}

}  // namespace pelton::storage
