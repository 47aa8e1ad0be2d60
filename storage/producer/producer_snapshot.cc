#include "storage/producer/producer_snapshot.h"

#include <algorithm>
#include <memory>
#include <numeric>
#include <tuple>
#include <utility>

#include "proto/records/crc32c.h"
#include "storage/file/open_file.h"

namespace pelton::storage {
namespace {

constexpr size_t kHeaderSize = 2 + 4;  // version, CRC
constexpr size_t kCountSize = 4;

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
ProducerEntry decode_entry(const uint8_t* from, const std::optional<ProducerEntry>& earlier) {
  ProducerEntry entry = earlier.value_or(ProducerEntry());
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

std::vector<uint8_t> encode_producer_snapshot(const ProducerMap& producers) {
  std::vector<std::pair<int64_t, const ProducerEntry*>> by_id;
  by_id.reserve(producers.node_count());
  for (size_t position = 0; position < producers.node_count(); ++position) {
    by_id.emplace_back(producers[position].id, &producers[position].entry);
  }
  std::ranges::sort(by_id);
  const auto for_each = [&](const auto& visit) {
    producers.packed().for_each(visit);
    for (const auto& [id, entry] : by_id) visit(id, *entry);
  };
  size_t count = producers.size();
  for_each([&](int64_t, const ProducerEntry& entry) { count += entry.earlier().size(); });
  std::vector<uint8_t> bytes(kHeaderSize + kCountSize + (count * kSnapshotEntryBytes));
  store_be<int16_t>(bytes.data(), kSnapshotVersion);
  store_be<int32_t>(bytes.data() + kHeaderSize, static_cast<int32_t>(count));
  uint8_t* to = bytes.data() + kHeaderSize + kCountSize;
  const auto add = [&](int64_t id, const ProducerEntry& entry, ProducerBatch batch, int64_t timestamp) {
    batch.timestamp = timestamp;
    encode_entry(id, entry, batch, to);
    to += kSnapshotEntryBytes;
  };
  for_each([&](int64_t id, const ProducerEntry& entry) {
    for (const ProducerBatch& batch : entry.earlier()) {
      // A batch's timestamp may be later than the producer's, and a reader must not let it outlive the last entry.
      add(id, entry, batch, std::min(batch.timestamp, entry.last_timestamp));
    }
    add(id, entry, entry.empty() ? ProducerBatch() : entry.last(), entry.last_timestamp);
  });
  store_be<uint32_t>(bytes.data() + 2, proto::crc32c(Bytes(bytes).subspan(kHeaderSize)));
  return bytes;
}

std::vector<uint8_t> encode_producer_snapshot(const ProducerState& state) {
  return encode_producer_snapshot(state.map());
}

bool is_producer_snapshot(Bytes bytes) {
  if (bytes.size() < kHeaderSize + kCountSize) return false;
  if (load_be<int16_t>(bytes.data()) != kSnapshotVersion) return false;
  Bytes checked = bytes.subspan(kHeaderSize);
  if (load_be<uint32_t>(bytes.data() + 2) != proto::crc32c(checked)) return false;
  int32_t count = load_be<int32_t>(checked.data());
  return count >= 0 && checked.size() - kCountSize == static_cast<size_t>(count) * kSnapshotEntryBytes;
}

// Entries without batches have the offset -1. They come first, in the order of their markers' timestamps.
void replay_producer_snapshot(Bytes bytes, ProducerState& state) {
  const Bytes entries = bytes.subspan(kHeaderSize + kCountSize);
  const auto entry_at = [&](uint32_t index) { return entries.data() + (index * kSnapshotEntryBytes); };
  std::vector<uint32_t> order(entries.size() / kSnapshotEntryBytes);
  std::iota(order.begin(), order.end(), uint32_t{0});
  std::ranges::sort(order, {}, [&](uint32_t index) {
    return std::tuple(load_be<int64_t>(entry_at(index) + 14), load_be<int64_t>(entry_at(index) + 26), index);
  });
  for (const uint32_t index : order) {
    const int64_t id = load_be<int64_t>(entry_at(index));
    state.restore(id, decode_entry(entry_at(index), state.find(id)));
  }
}

std::optional<ProducerState> decode_producer_snapshot(Bytes bytes) {
  if (!is_producer_snapshot(bytes)) return std::nullopt;
  Bytes entries = bytes.subspan(kHeaderSize + kCountSize);
  ProducerState state;
  // With a budget of its own and a clock that stands still, a large table packs its producers and forgets none.
  state.table().join(std::make_shared<ProducerBudget>());
  state.table().set_clock({.source = BatchSource::kDisk});
  for (; !entries.empty(); entries = entries.subspan(kSnapshotEntryBytes)) {
    const int64_t id = load_be<int64_t>(entries.data());
    state.restore(id, decode_entry(entries.data(), state.find(id)));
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
