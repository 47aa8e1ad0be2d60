// ReceivePool: memory for the frames of one shard: leases of the Io for small ones, buffers of the shard's
// pool for large ones, and for those that stay while leases are scarce.
//
// Owner shard: one. Buffers grow only as bytes arrive: an announced size costs nothing. When the pool's
// limit is reached acquire fails and the connection stops reading until the pool lets it try again.
// Invariants: frames that grow never wait for each other alone: one at a time, until it is whole, may pass the
// limit, by one frame of the largest size. What large frames take leaves a part of the limit to small ones.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "broker/core/common/frame_hold.h"
#include "reactor/core/buffer_pool.h"
#include "reactor/core/io.h"

namespace pelton::broker {

class FramePermits;

class ReceivePool {
 public:
  static constexpr size_t kSmallFrame = 1024 * 1024;
  // The reserve is allocated only while the pool is exhausted.
  static constexpr size_t kReserveBytes = size_t{8} << 20;

  ReceivePool(Io& io, BufferPool& buffers) : io_(io), buffers_(buffers) {}
  ~ReceivePool();
  void draw_from(SharedBudget& budget) { buffers_.draw_from(budget); }
  void use_permits(FramePermits& permits, Loop& loop);

  // Wraps what the Io has lent.
  FrameHold adopt(const Lease& lease);
  // A lease or a buffer of at least `capacity` bytes; empty when the limit does not allow it.
  FrameHold acquire(size_t capacity);
  // For `grower`, whose frame cannot go on otherwise: empty while another passes the limit, or what another has
  // passed it by is still in use. It is also empty while a frame of `frame_bytes` needs a permit and gets none.
  FrameHold acquire_beyond(size_t capacity, const void* grower, size_t frame_bytes = 0);
  bool holds_contended_permit() const;
  uint64_t last_permit_wait_ns() const { return last_permit_wait_ns_; }
  // For bytes, no more than a lease holds, that have left another shard's pool: whatever the limit. Empty only when the
  // machine has no memory.
  FrameHold take_over(size_t bytes);
  // Returns exactly `capacity` bytes from the reserve for requests between brokers, or nothing if it is exhausted.
  FrameHold acquire_reserve(size_t capacity);
  static bool is_reserve(const FrameBlock& block) { return !block.buffer && block.lease.data == nullptr; }
  // Its frame is whole, or given up.
  void end_growing(const void* grower) {
    if (grower_ == grower) grower_ = nullptr;
  }
  bool is_growing(const void* grower) const { return grower_ == grower; }
  // Less than half of what the limit allows is in use.
  bool has_plenty() const { return buffers_.used_bytes() < buffers_.limit_bytes() / 2; }
  // Returns whether frames hold so much memory that connections with batches in flight must wait for them.
  bool is_crowded(bool disk_congested) const {
    return held_bytes_ >= (disk_congested ? kCongestedBytes : kCrowdedBytes) || !has_plenty();
  }
  void wait(BufferWaiter& waiter) { buffers_.wait(waiter); }
  void wake_if_limit_grew() { buffers_.wake_if_limit_grew(); }

  // Raises the limit by half, for when the pool is held by requests that wait for a stalled party. Such requests must
  // be refused meanwhile, or they would fill the overdraft too.
  void open_overdraft();
  void close_overdraft() { overdraft_bytes_ = 0; }
  bool has_overdraft() const { return overdraft_bytes_ > 0; }
  // Lets another shard have this shard's permit, for the same reason.
  void replace_permit();
  // Returns whether requests that would wait for a stalled party must be refused.
  bool is_overdrawn() const;

 private:
  friend class FrameHold;

  // More queued data than this does not make a disk any faster.
  static constexpr size_t kCrowdedBytes = size_t{32} << 20;
  // A congested disk already has a long queue in the kernel, and this much keeps the threads that write to it busy.
  static constexpr size_t kCongestedBytes = size_t{8} << 20;

  size_t limit_bytes() const { return buffers_.limit_bytes() + overdraft_bytes_; }
  FrameBlock* empty_block();
  FrameHold hold(std::optional<Buffer> buffer);
  void release(FrameBlock* block);
  bool acquire_permit();
  void release_permit();
  void retry_permit();

  Io& io_;
  BufferPool& buffers_;
  size_t held_bytes_ = 0;  // This counts the leases and the buffers in use.
  size_t reserve_used_ = 0;
  size_t overdraft_bytes_ = 0;
  FrameBlock* free_ = nullptr;
  const void* grower_ = nullptr;  // the one that may pass the limit
  // These blocks came from acquire_beyond(). take_over() passes the limit too, but must not keep frames from growing.
  std::vector<const FrameBlock*> beyond_;
  FramePermits* permits_ = nullptr;
  Loop* loop_ = nullptr;
  std::vector<const FrameBlock*> permitted_;  // The shard holds one permit while any of these blocks is in use.
  std::vector<const FrameBlock*> replaced_;   // The permit of these blocks has been replaced.
  uint64_t last_permit_wait_ns_ = 0;
  uint64_t yield_until_ns_ = 0;
  Timer permit_timer_ = Timer::bind<&ReceivePool::retry_permit>(this);
};

}  // namespace pelton::broker
