// Mailboxes: one single-producer single-consumer ring of Message pointers for each ordered pair of
// shards, and the flag that says whether a shard sleeps.
//
// Owner: whoever makes the shards; outlives them. push(from, to) is called by shard `from` only, pop
// and made_room by shard `to` only, the sleep calls by the shard that sleeps.
// Invariant: no wake is lost. The sender publishes and then reads the flag; the sleeper sets the flag
// and then reads the rings; all four are sequentially consistent, so at least one of the two sees the
// other. A sender that sleeps on a full ring is woken likewise: it says so and then looks for room, the receiver makes
// room and then asks, and both exchange one variable, so that the later sees what the earlier did.
#pragma once

#include <atomic>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "reactor/base/check.h"
#include "reactor/core/io.h"
#include "reactor/core/shard.h"

namespace pelton {

inline constexpr size_t kCacheLine = 64;

// A bounded queue between two threads. Capacity is a power of two.
class MailRing {
 public:
  explicit MailRing(size_t capacity)
      : mask_(capacity - 1), slots_(std::make_unique_for_overwrite<Message*[]>(capacity)) {
    CHECK(std::has_single_bit(capacity), "capacity is a power of two");
  }

  // Producer. False = full.
  bool push(Message& message) {
    uint64_t tail = tail_.load(std::memory_order_relaxed);
    if (tail - seen_head_ > mask_) {
      seen_head_ = head_.load(std::memory_order_acquire);
      if (tail - seen_head_ > mask_) return false;
    }
    slots_[tail & mask_] = &message;
    tail_.store(tail + 1, std::memory_order_seq_cst);
    return true;
  }

  // Producer: it wants to hear of room. False = there is some already.
  bool await_room() {
    room_awaited_.exchange(true, std::memory_order_acq_rel);
    return tail_.load(std::memory_order_relaxed) - head_.load(std::memory_order_acquire) > mask_;
  }
  // Consumer, after one or more pops: whether the producer wants to hear of that.
  bool room_was_awaited() { return room_awaited_.exchange(false, std::memory_order_acq_rel); }

  // Consumer. nullptr = empty.
  Message* pop() {
    uint64_t head = head_.load(std::memory_order_relaxed);
    if (head == seen_tail_) {
      seen_tail_ = tail_.load(std::memory_order_seq_cst);
      if (head == seen_tail_) return nullptr;
    }
    Message* message = slots_[head & mask_];
    head_.store(head + 1, std::memory_order_release);
    return message;
  }

  // Consumer.
  bool empty() const {
    return head_.load(std::memory_order_relaxed) == tail_.load(std::memory_order_seq_cst);
  }

 private:
  // Written by the producer; its guess of the other end spares it the other's cache line.
  alignas(kCacheLine) std::atomic<uint64_t> tail_{0};
  uint64_t seen_head_ = 0;
  // Written by the consumer.
  alignas(kCacheLine) std::atomic<uint64_t> head_{0};
  uint64_t seen_tail_ = 0;
  std::atomic<bool> room_awaited_{false};  // by the producer too, seldom
  // Written by nobody.
  alignas(kCacheLine) const uint64_t mask_;
  const std::unique_ptr<Message*[]> slots_;
};

class Mailboxes {
 public:
  static constexpr size_t kDefaultCapacity = 256;

  explicit Mailboxes(ShardId count, size_t capacity = kDefaultCapacity)
      : count_(count), shards_(std::make_unique<Sleeper[]>(count)) {
    rings_.reserve(size_t{count} * count);
    for (size_t i = 0; i < size_t{count} * count; ++i)
      rings_.push_back(std::make_unique<MailRing>(capacity));
  }

  ShardId count() const { return count_; }

  // Whom to wake for shard `to`. Called before any thread runs.
  void attach(ShardId to, Io& io) { shards_[to].io = &io; }

  bool push(ShardId from, ShardId to, Message& message) {
    if (!ring(from, to).push(message)) return false;
    mark_sender(from, to);
    return true;
  }
  Message* pop(ShardId from, ShardId to) { return ring(from, to).pop(); }

  // Calls visit(from) for the shards that may have sent a message since the last call. If visit leaves a message in
  // the ring, it must call mark_sender().
  template <class Visit>
  void take_senders(ShardId self, Visit visit) {
    std::atomic<uint64_t>& senders = shards_[self].senders;
    if (senders.load(std::memory_order_relaxed) != 0) for_each_marked(senders.exchange(0), visit);
  }
  void mark_sender(ShardId from, ShardId to) {
    const uint64_t bit = uint64_t{1} << (from % kSenderBits);
    if ((shards_[to].senders.load() & bit) == 0) shards_[to].senders.fetch_or(bit);
  }

  // After one or more pushes.
  void wake_if_asleep(ShardId to) {
    Sleeper& shard = shards_[to];
    if (shard.asleep.load(std::memory_order_seq_cst) &&
        shard.asleep.exchange(false, std::memory_order_acq_rel))
      shard.io->wake();
  }

  // After one or more pops.
  void made_room(ShardId from, ShardId to) {
    if (ring(from, to).room_was_awaited()) wake_if_asleep(from);
  }
  // After prepare_sleep(self), of a ring that was full: `to` will wake it. False = there is room, do not sleep.
  bool await_room(ShardId self, ShardId to) {
    if (ring(self, to).await_room()) return true;
    awake(self);
    return false;
  }

  // Announces that `self` is about to sleep; false = mail is there, do not.
  bool prepare_sleep(ShardId self) {
    shards_[self].asleep.store(true, std::memory_order_seq_cst);
    bool empty = true;
    for_each_marked(shards_[self].senders.load(), [&](ShardId from) { empty = empty && ring(from, self).empty(); });
    if (!empty) awake(self);
    return empty;
  }
  void awake(ShardId self) {
    std::atomic<bool>& asleep = shards_[self].asleep;
    if (asleep.load(std::memory_order_relaxed)) asleep.store(false, std::memory_order_relaxed);
  }

 private:
  struct alignas(kCacheLine) Sleeper {
    std::atomic<bool> asleep{false};
    // A sender sets its bit after publishing, and the receiver clears it before reading the ring.
    std::atomic<uint64_t> senders{0};
    Io* io = nullptr;
  };
  static constexpr size_t kSenderBits = 64;  // Further shards share these bits.

  template <class Visit>
  void for_each_marked(uint64_t bits, Visit visit) const {
    for (; bits != 0; bits &= bits - 1) {
      for (auto from = static_cast<size_t>(std::countr_zero(bits)); from < count_; from += kSenderBits)
        visit(static_cast<ShardId>(from));
    }
  }

  MailRing& ring(ShardId from, ShardId to) { return *rings_[size_t{from} * count_ + to]; }

  ShardId count_;
  std::unique_ptr<Sleeper[]> shards_;
  std::vector<std::unique_ptr<MailRing>> rings_;
};

}  // namespace pelton
