#include "tests/sim/world/sim_file.h"

#include <algorithm>
#include <cstring>

namespace pelton::sim {

size_t SimFile::read(MutableBytes into, uint64_t position) const {
  if (position >= data_.size()) return 0;
  size_t got = std::min<size_t>(into.size(), data_.size() - position);
  std::memcpy(into.data(), data_.data() + position, got);
  return got;
}

void SimFile::flip_bits(uint64_t position, uint8_t mask) {
  for (std::string* bytes : {&data_, &durable_})
    if (position < bytes->size()) (*bytes)[position] = static_cast<char>((*bytes)[position] ^ mask);
}

bool SimFile::is_readable(uint64_t position, uint64_t length) const {
  const uint64_t end = std::min(position + length, size());
  return std::ranges::none_of(unreadable_, [&](const auto& bad) { return bad.first < end && position < bad.second; });
}

void SimFile::touch(uint64_t from, uint64_t to) {
  std::erase_if(unreadable_, [&](const auto& bad) { return from <= bad.first && bad.second <= to; });
  for (uint64_t block = from / kBlock; block * kBlock < to; ++block) dirty_[block] = writes_;
}

void SimFile::write(Bytes bytes, uint64_t position) {
  if (bytes.empty()) return;
  ++writes_;
  uint64_t end = position + bytes.size();
  uint64_t from = std::min<uint64_t>(position, data_.size());  // a hole is written as zeros
  if (end > data_.size()) data_.resize(end, '\0');
  // A size goes to the device with the bytes that need it, those too that are written again.
  if (end > durable_size_) size_written_ = writes_;
  std::memcpy(data_.data() + position, bytes.data(), bytes.size());
  touch(from, end);
}

void SimFile::truncate(uint64_t size) {
  if (size == data_.size()) return;
  ++writes_;
  uint64_t low = std::min<uint64_t>(size, data_.size());
  uint64_t high = std::max<uint64_t>(size, data_.size());
  data_.resize(size, '\0');
  size_written_ = writes_;
  touch(low, high);
}

std::string SimFile::block_of(const std::string& bytes, uint64_t number) const {
  std::string content(kBlock, '\0');
  uint64_t from = number * kBlock;
  if (from < bytes.size())
    std::memcpy(content.data(), bytes.data() + from, std::min<size_t>(kBlock, bytes.size() - from));
  return content;
}

void SimFile::set_durable_block(uint64_t number, const std::string& content) {
  uint64_t end = (number + 1) * kBlock;
  if (durable_.size() < end) durable_.resize(end, '\0');
  std::memcpy(durable_.data() + number * kBlock, content.data(), kBlock);
}

SyncPromise SimFile::begin_sync() const {
  SyncPromise promise;
  for (const auto& [block, written] : dirty_)
    promise.blocks.push_back({block, written, block_of(data_, block)});
  promise.size = data_.size();
  promise.size_written = size_written_;
  return promise;
}

void SimFile::finish_sync(const SyncPromise& promise) {
  set_durable_size(promise);
  for (const auto& block : promise.blocks) {
    uint64_t& on_device = durable_written_[block.number];
    if (on_device >= block.written) continue;
    on_device = block.written;
    set_durable_block(block.number, block.content);
  }
  drop_sync(promise);
}

void SimFile::sync_range(uint64_t from, uint64_t to) {
  SyncPromise promise;
  for (auto at = dirty_.lower_bound(from / kBlock); at != dirty_.end() && at->first * kBlock < to; ++at)
    promise.blocks.push_back({at->first, at->second, block_of(data_, at->first)});
  if (to > durable_size_) {
    promise.size = data_.size();
    promise.size_written = size_written_;
  }
  finish_sync(promise);
}

void SimFile::set_durable_size(const SyncPromise& promise) {
  if (promise.size_written <= durable_size_written_) return;
  durable_size_written_ = promise.size_written;
  durable_size_ = promise.size;
  // What lay beyond a shorter size is given back to the device.
  if (promise.size < durable_.size()) durable_.resize(promise.size);
}

void SimFile::drop_sync(const SyncPromise& promise) {
  for (const auto& block : promise.blocks) {
    auto found = dirty_.find(block.number);
    if (found != dirty_.end() && found->second <= block.written) dirty_.erase(found);
  }
  if (size_written_ <= promise.size_written) size_written_ = 0;
}

bool SimFile::lose_power(World& world, bool loses_all) {
  std::string seen = data_;
  std::string synced = durable_.substr(0, durable_size_);
  enum { kKeepAll, kLoseAll, kEach, kModes };
  uint64_t mode = loses_all ? uint64_t{kLoseAll} : world.below(kModes);
  double kept = mode == kKeepAll ? 1.0 : mode == kLoseAll ? 0.0 : 0.5;
  for (const auto& [block, written] : dirty_)
    if (world.chance(kept)) set_durable_block(block, block_of(data_, block));
  if (size_written_ != 0 && mode != kLoseAll) {
    // The size travels apart from the blocks; a file that grew may have any size on the way.
    uint64_t low = std::min<uint64_t>(durable_size_, data_.size());
    uint64_t high = std::max<uint64_t>(durable_size_, data_.size());
    durable_size_ = mode == kKeepAll ? data_.size() : world.between(low, high);
  }
  data_ = durable_;
  data_.resize(durable_size_, '\0');
  std::erase_if(unreadable_, [this](const auto& bad) { return bad.first >= durable_size_; });
  durable_ = data_;
  dirty_.clear();
  size_written_ = 0;
  return data_ != seen && data_ != synced;
}

}  // namespace pelton::sim
