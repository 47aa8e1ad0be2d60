// RequestMemory: the budget for what one shard's requests are made into: decoded arrays, handlers' state and
// answers that have not left. (Their frames have one of their own: BufferPool.)
//
// It is charged after the fact, so it is passed by at most what the requests take that are begun before that is
// seen: while it is short a connection begins a request only when it has no other, and a small one.
// Owner shard: one. Lifetime: outlives the requests and who waits.
#pragma once

#include <algorithm>
#include <cstddef>

#include "reactor/core/buffer_pool.h"
#include "reactor/core/loop.h"
#include "reactor/core/shared_budget.h"

namespace pelton::broker {

class RequestMemory {
 public:
  // What decoding may take when nothing is left.
  static constexpr size_t kLeast = 64 * 1024;

  RequestMemory(Loop& loop, size_t limit) : loop_(loop), account_(limit) {}
  void draw_from(SharedBudget& budget) { account_.draw_from(budget); }

  // What was charged so far becomes `bytes`.
  void charge(size_t& charged, size_t bytes);
  bool is_short() const { return used_bytes() >= limit_bytes(); }
  bool has_plenty() const { return used_bytes() < limit_bytes() / 2; }
  // What decoding one more request may take.
  size_t left() const { return std::max(limit_bytes(), used_bytes() + kLeast) - used_bytes(); }
  // In line for being told, once, that it is short no longer.
  void wait(BufferWaiter& waiter) { waiters_.push_back(waiter); }

  size_t used_bytes() const { return account_.used(); }
  size_t limit_bytes() const { return account_.limit(); }

 private:
  Loop& loop_;
  BudgetAccount account_;
  IntrusiveList<BufferWaiter, BufferTag> waiters_;
};

}  // namespace pelton::broker
