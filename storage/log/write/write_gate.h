// WriteGate admits the appends of one shard and one WriteClass to a log directory, within the WriteBudget of its disk
// (docs/design/disk.md).
//
// Waiters are served by start-time fair queuing, so each writer gets the same number of bytes. A writer that stays
// within its allowance does not wait at all. No shard wakes another, so the gate polls the budget while it has waiters.
//
// The shard's DirectorySync owns it, and outlives the logs and the waiters.
#pragma once

#include <boost/intrusive/set.hpp>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "reactor/core/loop.h"
#include "storage/file/disk_scheduler.h"
#include "storage/file/write_budget.h"
#include "storage/log/core/log.h"
#include "storage/log/write/unwritten_logs.h"

namespace pelton::storage {

class CommitMeter;
struct DirectorySync;

class WriteGate {
 public:
  // It leaves the queue when it is destroyed or unlinked.
  class Waiter : public boost::intrusive::set_base_hook<boost::intrusive::link_mode<boost::intrusive::auto_unlink>> {
   public:
    explicit Waiter(std::move_only_function<void()> on_admitted) : on_admitted_(std::move(on_admitted)) {}
    friend bool operator<(const Waiter& left, const Waiter& right) { return left.start_ < right.start_; }

   private:
    friend class WriteGate;
    std::move_only_function<void()> on_admitted_;
    uint64_t start_ = 0;
    uint64_t bytes_ = 0;
  };

  WriteGate(Loop& loop, std::shared_ptr<DiskScheduler> disk, DirectorySync& within, WriteClass kind);
  ~WriteGate();
  WriteGate(const WriteGate&) = delete;
  WriteGate& operator=(const WriteGate&) = delete;

  // Returns null if the budget does not cover the log's writes, or if the log is stuck.
  static WriteGate* of(Log::Parts& log, WriteClass kind);
  // Counts a batch that the log has just queued.
  static void count_append(Log::Parts& log, uint64_t bytes);
  // Call it after a write, a sync or a step of writeback.
  static void recount(Log::Parts& log);
  // The log's bytes no longer count, although the disk has not written them.
  static void forget(Log::Parts& log);

  // Returns whether the writer may append that many bytes now. Any number can identify a writer.
  bool admit(uint64_t writer, uint64_t bytes);
  // Returns whether the disk has more than the bound and these bytes unwritten, and does not hang.
  [[nodiscard]] bool exceeds_bound_by(uint64_t bytes) const;
  // Queues a writer that admit() has refused. The waiter's function runs from the loop, and may call the gate.
  void wait(uint64_t writer, uint64_t bytes, Waiter& waiter);
  // Counts admitted bytes that are still on their way. The count fades within some milliseconds unless they arrive.
  void expect(uint64_t bytes);

 private:
  struct Ticket {
    uint64_t number = 0;
    uint64_t bytes = 0;
    uint64_t taken_ns = 0;
  };

  static WriteGate* find(Log::Parts& log, WriteClass kind);
  void set_unwritten(Log::Parts& log, uint64_t bytes, bool written);
  [[nodiscard]] WriteBudget& budget() const { return disk_->write_budget(); }
  [[nodiscard]] bool has_room(uint64_t bytes, uint64_t ticket = UINT64_MAX) const;
  [[nodiscard]] uint64_t allowance() const;
  uint64_t& finish_of(uint64_t writer);
  void poll_soon();
  void poll();
  const Ticket& hold_ticket();
  void return_ticket();

  Loop& loop_;
  const std::shared_ptr<DiskScheduler> disk_;
  CommitMeter& meter_;
  const WriteClass kind_;
  UnwrittenLogs logs_;

  // The virtual time counts the bytes that each writer was entitled to. A finish says how many a writer has had.
  uint64_t virtual_time_ = 0;
  uint64_t advanced_ns_ = 0;
  boost::unordered_flat_map<uint64_t, uint64_t> finishes_;
  size_t prune_size_ = 0;
  boost::intrusive::multiset<Waiter, boost::intrusive::constant_time_size<false>> waiters_;
  std::optional<Ticket> ticket_;
  Timer poll_ = Timer::bind<&WriteGate::poll>(this);
};

}  // namespace pelton::storage
