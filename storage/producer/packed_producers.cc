#include "storage/producer/packed_producers.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <numeric>
#include <utility>

#include "proto/wire/varint.h"
#include "storage/producer/producer_budget.h"

namespace pelton::storage {
namespace {

constexpr size_t kBlockOverheadBytes = 128;  // This covers the node of the map and the shared vector.

// A block has its number of producers in one byte. Each further number is a varint of its difference from the previous
// value of its field. The differences wrap around, because clients choose ids and timestamps.
enum Field : uint8_t {
  kId,
  kEpoch,
  kCoordinatorEpoch,
  kBatchCount,
  kLastSequence,
  kOffsetDelta,
  kLastOffset,
  kTimestamp,
  kFieldCount,
};

constexpr size_t kMaxNumbersPerProducer = 5 + (4 * ProducerEntry::kBatches);

}  // namespace

size_t PackedProducers::size() const {
  return std::accumulate(generations_.begin(), generations_.end(), size_t{0},
                         [](size_t sum, const Generation& generation) { return sum + generation.size; });
}

size_t PackedProducers::bytes() const {
  return std::accumulate(generations_.begin(), generations_.end(), size_t{0},
                         [](size_t sum, const Generation& generation) { return sum + generation.bytes; });
}

bool PackedProducers::has_markers() const { return std::ranges::any_of(generations_, &Generation::has_markers); }

std::optional<ProducerEntry> PackedProducers::find(int64_t id) const {
  for (const Generation& generation : generations_) {
    const auto block = generation.blocks.lower_bound(id);
    if (block == generation.blocks.end()) continue;
    for (const StoredProducer& producer : decode(*block->second)) {
      if (producer.id == id) return producer.entry;
    }
  }
  return std::nullopt;
}

void PackedProducers::add(const StoredProducer& producer) {
  if (empty() || producer.written_ms - generations_.back().first_ms >= ProducerBudget::kRetryWindowMs) {
    Generation& next = generations_.emplace_back();
    next.first_ms = next.last_ms = producer.written_ms;
  }
  Generation& generation = generations_.back();
  generation.last_ms = std::max(generation.last_ms, producer.written_ms);
  generation.has_markers |= producer.entry.coordinator_epoch >= 0;

  Blocks& blocks = generation.blocks;
  auto block = blocks.lower_bound(producer.id);
  // Ids mostly rise, so a full last block is not split.
  if (block == blocks.end() && !blocks.empty() && blocks.rbegin()->second->front() < kMaxBlockSize) --block;
  std::vector<StoredProducer> neighbors;
  if (block != blocks.end()) neighbors = generation.extract(block);
  neighbors.insert(std::ranges::lower_bound(neighbors, producer.id, {}, &StoredProducer::id), producer);
  const size_t split = neighbors.size() > kMaxBlockSize ? neighbors.size() / 2 : 0;
  generation.insert(std::span(neighbors).first(split));
  generation.insert(std::span(neighbors).subspan(split));
}

std::optional<ProducerEntry> PackedProducers::take(int64_t id) {
  const std::optional<ProducerEntry> entry = find(id);
  if (!entry) return std::nullopt;
  for (Generation& generation : generations_) {
    const auto block = generation.blocks.lower_bound(id);
    if (block == generation.blocks.end()) continue;
    std::vector<StoredProducer> neighbors = generation.extract(block);
    std::erase_if(neighbors, [&](const StoredProducer& producer) { return producer.id == id; });
    generation.insert(neighbors);
  }
  drop_empty_generations();
  return entry;
}

void PackedProducers::drop_oldest() {
  generations_.front().extract(generations_.front().blocks.begin());
  drop_empty_generations();
}

StoredProducer PackedProducers::take_any() {
  Generation& generation = generations_.front();
  const std::vector<StoredProducer> neighbors = generation.extract(generation.blocks.begin());
  generation.insert(std::span(neighbors).subspan(1));
  drop_empty_generations();
  return neighbors.front();
}

void PackedProducers::drop_empty_generations() {
  std::erase_if(generations_, [](const Generation& generation) { return generation.blocks.empty(); });
}

void PackedProducers::Generation::insert(std::span<const StoredProducer> producers) {
  if (producers.empty()) return;
  auto block = std::make_shared<const Block>(encode(producers));
  size += producers.size();
  bytes += block->size() + kBlockOverheadBytes;
  blocks.emplace(producers.back().id, std::move(block));
}

std::vector<StoredProducer> PackedProducers::Generation::extract(Blocks::iterator block) {
  std::vector<StoredProducer> producers = decode(*block->second);
  size -= producers.size();
  bytes -= block->second->size() + kBlockOverheadBytes;
  blocks.erase(block);
  return producers;
}

PackedProducers::Block PackedProducers::encode(std::span<const StoredProducer> producers) {
  std::array<uint8_t, 1 + (kMaxBlockSize * kMaxNumbersPerProducer * proto::kMaxVarlongSize)> buffer;
  std::array<uint64_t, kFieldCount> previous{};
  uint8_t* to = buffer.data();
  const auto put = [&](Field field, int64_t value) {
    const auto bits = static_cast<uint64_t>(value);
    to = proto::put_varint(to, static_cast<int64_t>(bits - std::exchange(previous[field], bits)));
  };
  const auto put_batch = [&](const ProducerBatch& batch) {
    put(kLastSequence, batch.last_sequence);
    put(kOffsetDelta, batch.offset_delta);
    put(kLastOffset, batch.last_offset);
    put(kTimestamp, batch.timestamp);
  };
  *to++ = static_cast<uint8_t>(producers.size());
  for (const auto& [id, written_ms, entry] : producers) {
    put(kId, id);
    put(kEpoch, entry.epoch);
    put(kCoordinatorEpoch, entry.coordinator_epoch);
    put(kBatchCount, entry.empty() ? 0 : std::ssize(entry.earlier()) + 1);
    for (const ProducerBatch& batch : entry.earlier()) put_batch(batch);
    if (!entry.empty()) put_batch(entry.last());
    put(kTimestamp, entry.last_timestamp);
  }
  return {buffer.data(), to};
}

std::vector<StoredProducer> PackedProducers::decode(const Block& block) {
  std::array<uint64_t, kFieldCount> previous{};
  const uint8_t* from = block.data() + 1;
  const auto next = [&](Field field) {
    int64_t difference = 0;
    from = proto::read_varint(from, block.data() + block.size(), difference);
    return static_cast<int64_t>(previous[field] += static_cast<uint64_t>(difference));
  };
  std::vector<StoredProducer> producers;
  producers.reserve(size_t{block.front()} + 1);  // The caller may add one.
  producers.resize(block.front());
  for (auto& [id, written_ms, entry] : producers) {
    id = next(kId);
    entry.epoch = static_cast<int16_t>(next(kEpoch));
    entry.coordinator_epoch = static_cast<int32_t>(next(kCoordinatorEpoch));
    for (int64_t left = next(kBatchCount); left > 0; --left) {
      entry.add({.last_sequence = static_cast<int32_t>(next(kLastSequence)),
                 .offset_delta = static_cast<int32_t>(next(kOffsetDelta)),
                 .last_offset = next(kLastOffset),
                 .timestamp = next(kTimestamp)});
    }
    entry.last_timestamp = next(kTimestamp);
  }
  return producers;
}

}  // namespace pelton::storage
