#include "broker/network/net/receive_pool.h"

#include <algorithm>
#include <cstdint>
#include <functional>
#include <utility>

#include "broker/core/config/frame_permits.h"

namespace pelton::broker {
namespace {

constexpr uint64_t kPermitRetryNs = 10'000'000;

}  // namespace

void FrameHold::reset() {
  if (block_ == nullptr) return;
  FrameBlock* block = std::exchange(block_, nullptr);
  if (--block->holds == 0) block->pool->release(block);
}

ReceivePool::~ReceivePool() {
  while (free_ != nullptr) delete std::exchange(free_, free_->next_free);
}

FrameBlock* ReceivePool::empty_block() {
  if (free_ != nullptr) return std::exchange(free_, free_->next_free);
  auto* block = new FrameBlock;
  block->pool = this;
  return block;
}

FrameHold ReceivePool::adopt(const Lease& lease) {
  FrameBlock* block = empty_block();
  block->data = lease.data;
  block->capacity = lease.capacity;
  block->lease = lease;
  held_bytes_ += block->capacity;
  return FrameHold(block);
}

FrameHold ReceivePool::acquire(size_t capacity) {
  if (capacity <= io_.lease_bytes()) {
    if (auto lease = io_.lease()) return adopt(*lease);
  }
  size_t limit = limit_bytes();
  if (capacity > kSmallFrame) return hold(buffers_.acquire(capacity, limit - limit / 4));
  // The large frame that may exceed the limit must not use up the part that is reserved for small frames.
  size_t exempt = 0;
  for (const FrameBlock* block : beyond_)
    if (block->capacity > kSmallFrame) exempt = std::max(exempt, block->capacity);
  return hold(buffers_.acquire(capacity, limit + exempt));
}

FrameHold ReceivePool::acquire_beyond(size_t capacity, const void* grower, size_t frame_bytes) {
  if (grower_ != grower) {
    if (grower_ != nullptr || (!beyond_.empty() && buffers_.used_bytes() > limit_bytes())) return {};
  }
  // A frame that is far beyond the limit when the allowance falls must finish, because only that frees its memory.
  const auto is_large = [](const FrameBlock* block) { return block->capacity > kSmallFrame; };
  const bool predates_permits = grower_ == grower && permitted_.empty() && std::ranges::any_of(beyond_, is_large);
  const bool needs_permit = permits_ != nullptr && frame_bytes > permits_->allowance() && !predates_permits;
  if (needs_permit && permitted_.empty() && !acquire_permit()) {
    // The frame may have passed the limit with a small block before its size was known. It must not block the others.
    if (std::exchange(grower_, nullptr) != nullptr) std::erase_if(beyond_, std::not_fn(is_large));
    return {};
  }
  grower_ = grower;
  FrameHold room = hold(buffers_.acquire(capacity, SIZE_MAX));
  if (room) beyond_.push_back(room.get());
  if (needs_permit && room) permitted_.push_back(room.get());
  if (needs_permit && permitted_.empty()) release_permit();
  return room;
}

void ReceivePool::use_permits(FramePermits& permits, Loop& loop) {
  permits_ = &permits;
  loop_ = &loop;
}

bool ReceivePool::holds_contended_permit() const {
  return !permitted_.empty() && permits_->is_contended(loop_->now_ns());
}

bool ReceivePool::acquire_permit() {
  const uint64_t now_ns = loop_->now_ns();
  if (now_ns >= yield_until_ns_ && permits_->try_acquire(now_ns)) return true;
  last_permit_wait_ns_ = now_ns;
  if (!permit_timer_.active()) loop_->timers().start(permit_timer_, now_ns + kPermitRetryNs);
  return false;
}

// This shard's connections are woken at once, so they would always beat the shards that retry on their timers.
void ReceivePool::release_permit() {
  permits_->release();
  if (permits_->is_contended(loop_->now_ns())) yield_until_ns_ = loop_->now_ns() + 2 * kPermitRetryNs;
}

void ReceivePool::replace_permit() {
  if (!permitted_.empty() && replaced_.empty() && permits_->try_replace()) replaced_.swap(permitted_);
}

bool ReceivePool::is_overdrawn() const {
  return has_overdraft() || (!permitted_.empty() && permits_->has_replacements());
}

void ReceivePool::retry_permit() { buffers_.wake_waiters(); }

void ReceivePool::open_overdraft() {
  overdraft_bytes_ = buffers_.limit_bytes() / 2;
  // The frame that has passed the limit may be one of the stalled ones, and must not keep the next from growing.
  if (buffers_.used_bytes() <= 2 * buffers_.limit_bytes()) beyond_.clear();
  buffers_.wake_waiters();
}

FrameHold ReceivePool::take_over(size_t bytes) {
  if (auto lease = io_.lease()) return adopt(*lease);
  return hold(buffers_.acquire(bytes, SIZE_MAX));
}

FrameHold ReceivePool::acquire_reserve(size_t capacity) {
  if (capacity > kReserveBytes - reserve_used_) return {};
  FrameBlock* block = empty_block();
  block->data = new uint8_t[capacity];
  block->capacity = capacity;
  block->lease = {};
  reserve_used_ += capacity;
  held_bytes_ += capacity;
  return FrameHold(block);
}

FrameHold ReceivePool::hold(std::optional<Buffer> buffer) {
  if (!buffer) return {};
  FrameBlock* block = empty_block();
  block->data = buffer->bytes().data();
  block->capacity = buffer->bytes().size();
  block->buffer = std::move(*buffer);
  held_bytes_ += block->capacity;
  return FrameHold(block);
}

void ReceivePool::release(FrameBlock* block) {
  held_bytes_ -= block->capacity;
  if (is_reserve(*block)) {
    reserve_used_ -= block->capacity;
    delete[] block->data;
  } else if (block->is_lease()) {
    io_.release(block->lease);
  } else {
    std::erase(beyond_, block);
    block->buffer.reset();
    if (std::erase(permitted_, block) > 0 && permitted_.empty()) release_permit();
    if (std::erase(replaced_, block) > 0 && replaced_.empty()) permits_->end_replacement();
  }
  block->next_free = std::exchange(free_, block);
}

}  // namespace pelton::broker
