// StepQueue decides which step of background work may use a disk next (docs/design/disk-scheduler.md).
//
// The kinds of work take turns, and the steps of one kind run in their order. Several run at once only if they fit into
// the time of one step together. A step that is overdue no longer counts, so it delays the others only once. Reads or
// writes can be held for a time, during which the kinds that wait for the other direction go ahead.
//
// It has no clock and no lock. The DiskScheduler provides both.
#pragma once

#include <array>
#include <condition_variable>
#include <cstddef>
#include <cstdint>

#include "reactor/base/intrusive_list.h"
#include "reactor/linux/io_limits.h"
#include "storage/file/disk_work.h"

namespace pelton::storage {

inline size_t direction_of(DiskOperation operation) { return operation == DiskOperation::kRead ? kIoReads : kIoWrites; }

struct DiskStep : ListHook<> {
  DiskStep(DiskWork its_kind, DiskOperation its_operation, uint64_t its_wanted_bytes)
      : kind(its_kind), operation(its_operation), wanted_bytes(its_wanted_bytes) {}

  const DiskWork kind;
  const DiskOperation operation;
  const uint64_t wanted_bytes;

  // The scheduler sets these before the step begins.
  uint64_t bytes = 0;
  uint64_t limit_ns = 0;  // All steps in flight may take this long together.
  uint64_t expected_ns = 0;

  uint64_t queued_ns = 0;
  uint64_t began_ns = 0;
  bool began_in_sync = false;
  uint64_t overdue_ns = 0;
  uint64_t served_before_ns = 0;
  std::condition_variable turn;  // The step's thread waits on it.
};

class StepQueue {
 public:
  struct Clients {
    bool syncing = false;
    uint64_t typical_sync_ns = 0;
  };

  void add(DiskStep& step, uint64_t now_ns);
  void hold(size_t direction, uint64_t until_ns) { held_until_ns_[direction] = until_ns; }
  [[nodiscard]] uint64_t held_until_ns(const DiskStep& step) const {
    return held_until_ns_[direction_of(step.operation)];
  }
  [[nodiscard]] bool is_held(const DiskStep& step, uint64_t now_ns) const { return now_ns < held_until_ns(step); }
  // Returns the step whose turn is next, or null if none waits or all are held.
  [[nodiscard]] DiskStep* next(uint64_t now_ns);
  // Notifies the next step, and each held one that may be next when its time has come.
  void wake(uint64_t now_ns);
  // Returns 0 if `step`, which is the next one, may begin now. Otherwise it returns when to ask again.
  uint64_t blocked_until(const DiskStep& step, const Clients& clients, uint64_t now_ns);
  void begin(DiskStep& step, const Clients& clients, uint64_t now_ns);
  // Returns the step's share of the time that it was in flight, which it has divided with the steps beside it.
  uint64_t end(DiskStep& step, uint64_t now_ns);

 private:
  void advance(uint64_t now_ns);
  void leave(DiskStep& step, uint64_t now_ns);

  std::array<IntrusiveList<DiskStep>, kDiskWorkNames.size()> waiting_;
  uint64_t turns_ = 0;
  std::array<uint64_t, kDiskWorkNames.size()> last_turns_{};
  std::array<uint64_t, 2> held_until_ns_{};
  IntrusiveList<DiskStep> running_;
  size_t running_count_ = 0;
  uint64_t running_ns_ = 0;   // The running steps are expected to take this long.
  uint64_t admitted_ns_ = 0;  // It also includes those that have ended while clients were waiting.
  uint64_t idle_since_ns_ = 0;
  uint64_t served_ns_ = 0;  // A step that had always been running would have had this share of the time.
  uint64_t advanced_ns_ = 0;
};

}  // namespace pelton::storage
