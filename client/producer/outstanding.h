// Outstanding: the batches and parked records whose callbacks have not run yet, in the order of their creation. Each
// has a ticket, so that a flush waits only for what existed when it began. Any thread may use it.
#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <mutex>

#include "client/producer/wait_budget.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::client::detail::produce {

class Outstanding {
 public:
  struct Entry : ListHook<Outstanding> {
    uint64_t ticket = 0;
  };

  // Fails after close(), unless the entry holds a record that was accepted before.
  bool add(Entry& entry, bool already_accepted = false) {
    std::lock_guard lock(mutex_);
    if (closed() && !already_accepted) return false;
    entry.ticket = ++last_ticket_;
    entries_.push_back(entry);
    return true;
  }
  // Adds a part of a split batch with the ticket of the whole.
  void add_part(Entry& part, Entry& whole) {
    std::lock_guard lock(mutex_);
    part.ticket = whole.ticket;
    entries_.insert(entries_.iterator_to(whole), part);
  }
  void replace(Entry& entry, Entry& successor) {
    std::lock_guard lock(mutex_);
    successor.ticket = entry.ticket;
    successor.swap_nodes(entry);
  }
  void remove(Entry& entry) {
    std::lock_guard lock(mutex_);
    entry.unlink();
    if (finished(awaited_ticket_)) {
      awaited_ticket_ = kNoTicket;
      progress_.notify_all();
    }
  }

  // Ends the lingering of all present entries, and returns the ticket of the newest.
  uint64_t begin_flush() {
    std::lock_guard lock(mutex_);
    flushed_ticket_ = last_ticket_;
    return last_ticket_;
  }
  [[nodiscard]] uint64_t flushed_ticket() const { return flushed_ticket_; }
  // Returns whether all entries up to the ticket have been removed.
  bool wait(uint64_t ticket, WaitBudget& budget) {
    std::unique_lock lock(mutex_);
    if (!budget.may_wait()) return finished(ticket);
    return progress_.wait_until(lock, budget.deadline(), [&] {
      if (finished(ticket)) return true;
      if (ticket < awaited_ticket_) awaited_ticket_ = ticket;
      return false;
    });
  }

  void close() {
    std::lock_guard lock(mutex_);
    closed_ = true;
  }
  [[nodiscard]] bool closed() const { return closed_; }
  [[nodiscard]] bool empty() {
    std::lock_guard lock(mutex_);
    return entries_.empty();
  }

 private:
  static constexpr uint64_t kNoTicket = UINT64_MAX;

  [[nodiscard]] bool finished(uint64_t ticket) const { return entries_.empty() || entries_.front().ticket > ticket; }

  std::mutex mutex_;
  std::condition_variable progress_;
  IntrusiveList<Entry, Outstanding> entries_;
  uint64_t last_ticket_ = 0;
  uint64_t awaited_ticket_ = kNoTicket;  // The lowest ticket that a thread waits for.
  std::atomic<uint64_t> flushed_ticket_{0};
  alignas(64) std::atomic<bool> closed_{false};  // Every send reads it, so it has a cache line of its own.
};

}  // namespace pelton::client::detail::produce
