#include "tests/sim/cluster/damage.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <string_view>
#include <utility>

#include "proto/records/batch.h"

namespace pelton::sim {
namespace {

std::pair<size_t, size_t> byte_range(const StoredBatch& batch, BatchField field) {
  const std::array<size_t, 6> starts{0, 8, 12, 16, 17, batch.size};
  const auto index = static_cast<size_t>(field);
  return {starts[index], starts[index + 1]};
}

// std::string::find would stop at every zero byte.
char* find_bytes(std::string& bytes, const std::string& wanted) {
  return static_cast<char*>(::memmem(bytes.data(), bytes.size(), wanted.data(), wanted.size()));
}

// Compaction can give a batch a new length and CRC, and keep its damaged leader epoch.
bool has_epoch_of(const std::string& segment, const std::string& damaged_header) {
  const proto::BatchView damaged(as_bytes(damaged_header));
  proto::BatchIterator walk(as_bytes(segment));
  while (const auto batch = walk.next()) {
    if (batch->base_offset() != damaged.base_offset()) continue;
    return batch->partition_leader_epoch() == damaged.partition_leader_epoch();
  }
  return false;
}

}  // namespace

uint64_t StoredBatch::bits_in(BatchField field) const {
  const auto [begin, end] = byte_range(*this, field);
  return 8 * (end - begin);
}

std::vector<std::string> Damage::segment_paths(int32_t broker, const Route& route) const {
  const std::string directory = cluster_.log_directory(broker, route);
  std::vector<std::string> paths;
  for (const int64_t base : cluster_.segments(broker, route)) {
    paths.push_back(fmt::format("{}/{:020}.log", directory, base));
  }
  return paths;
}

std::vector<StoredBatch> Damage::batches(int32_t broker, const Route& route) const {
  std::vector<StoredBatch> all;
  for (const std::string& path : segment_paths(broker, route)) {
    std::string bytes = cluster_.machine(broker).disk.contents_of(path);
    for (const Flip& flip : flips_) {
      char* found = find_bytes(bytes, flip.prefix);
      if (found != nullptr) found[flip.position] = static_cast<char>(found[flip.position] ^ flip.mask);
    }
    proto::BatchIterator walk(as_bytes(bytes));
    while (const auto batch = walk.next()) {
      all.push_back({broker, route, path, walk.position() - batch->size(), batch->size(), batch->base_offset(),
                     batch->next_offset(), batch->partition_leader_epoch()});
    }
  }
  return all;
}

bool Damage::may_hide_epoch(const StoredBatch& batch, uint64_t bit, bool compacted) const {
  const int32_t latest = cluster_.controller.partition(batch.route).leader_epoch;
  int32_t lowest = 0;
  int32_t highest = latest;
  bool is_alone = true;
  int32_t previous = -1;
  for (const StoredBatch& other : batches(batch.broker, batch.route)) {
    const bool begins_epoch = std::exchange(previous, other.leader_epoch) != other.leader_epoch;
    if (compacted && !begins_epoch) continue;
    if (other.base_offset < batch.base_offset) lowest = other.leader_epoch;
    if (other.base_offset > batch.base_offset) highest = std::min(highest, other.leader_epoch);
    if (other.base_offset != batch.base_offset && other.path == batch.path) is_alone = false;
  }
  const auto flipped = static_cast<int32_t>(static_cast<uint32_t>(batch.leader_epoch) ^ (1U << bit));
  return is_alone ? 0 <= flipped && flipped <= latest : lowest <= flipped && flipped <= highest;
}

void Damage::flip_bit(const StoredBatch& batch, BatchField field, uint64_t bit) {
  CHECK(bit < batch.bits_in(field));
  const size_t position = byte_range(batch, field).second - 1 - bit / 8;
  const auto mask = static_cast<uint8_t>(1U << (bit % 8));
  cluster_.world.count(Fault::kFlippedBit);
  cluster_.report.note(fmt::format("broker {} gets bit {} flipped in byte {} of the batch of offsets {} to {} in {}",
                                   batch.broker, bit % 8, position, batch.base_offset, batch.next_offset - 1,
                                   batch.path));
  const SimDisk& disk = cluster_.machine(batch.broker).disk;
  disk.file_at(batch.path)->flip_bits(batch.position + position, mask);
  const size_t length = std::max(position + 1, proto::kBatchHeaderSize);
  flips_.push_back({batch.route, disk.contents_of(batch.path).substr(batch.position, length), field, position, mask});
  unhealed_.push_back(batch);
}

void Damage::make_unreadable(const StoredBatch& batch) {
  cluster_.world.count(Fault::kBadSector);
  cluster_.report.note(fmt::format("broker {} cannot read the batch of offsets {} to {} in {}", batch.broker,
                                   batch.base_offset, batch.next_offset - 1, batch.path));
  cluster_.machine(batch.broker).disk.file_at(batch.path)->make_unreadable(batch.position, batch.size);
  unhealed_.push_back(batch);
}

bool Damage::is_intact(int32_t broker, const Route& route) const {
  const SimDisk& disk = cluster_.machine(broker).disk;
  // A merge takes its sources away before its result gets their name.
  const std::string directory = cluster_.log_directory(broker, route);
  const auto is_swap = [](const std::string& name) { return name.ends_with(".swap"); };
  if (!directory.empty() && std::ranges::any_of(disk.names_in(directory), is_swap)) return false;
  return std::ranges::all_of(segment_paths(broker, route), [&](const std::string& path) {
    std::string bytes = disk.contents_of(path);
    const auto remains = [&](const Flip& flip) {
      if (flip.route != route) return false;
      return find_bytes(bytes, flip.prefix) != nullptr ||
             (flip.field == BatchField::kLeaderEpoch && has_epoch_of(bytes, flip.prefix));
    };
    return disk.file_at(path)->is_readable(0, bytes.size()) && std::ranges::none_of(flips_, remains);
  });
}

std::string Damage::unhealed() {
  for (; !unhealed_.empty(); unhealed_.pop_back()) {
    const StoredBatch& batch = unhealed_.back();
    if (is_intact(batch.broker, batch.route)) continue;
    return fmt::format("{} on broker {} is still damaged at offset {}", batch.path, batch.broker, batch.base_offset);
  }
  return {};
}

Bytes Damage::intact_prefix(Bytes records) const {
  if (flips_.empty()) return records;
  proto::BatchIterator walk(records);
  do {
    // A response may end inside a batch.
    const std::string_view rest = as_text(records.subspan(walk.position()));
    const auto matches = [&](const Flip& flip) { return flip.prefix.starts_with(rest.substr(0, flip.prefix.size())); };
    if (std::ranges::any_of(flips_, matches)) return records.first(walk.position());
  } while (walk.next());
  return records;
}

}  // namespace pelton::sim
