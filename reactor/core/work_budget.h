// WorkBudget is the time that one iteration of an event loop may spend on long work, such as a request for thousands of
// partitions or a sweep over all groups (docs/design/event-loop.md#long-work). All such work of a shard shares it.
//
//   void Sweep::run() {
//     WorkStep step(loop_.budget());
//     for (; next_ < items_.size(); ++next_) {
//       if (step.must_yield()) return loop_.budget().defer(rest_);  // `rest_` is bound to run().
//       process(items_[next_]);
//     }
//   }
//
// Only the loop's thread may use these classes.
//
// The budget also ends after kMaxUnits units of cost, so tests can bound a step by counting, with a stopped clock.
#pragma once

#include <cstddef>
#include <cstdint>

#include "reactor/base/intrusive_list.h"
#include "reactor/core/work_name.h"

namespace pelton {

class Io;
class StallMonitor;

// The rest of some long work, embedded in its owner. Destroying it cancels it.
class DeferredWork : public ListHook<DeferredWork> {
 public:
  template <auto Method, class Owner>
  static DeferredWork bind(Owner* owner) {
    return {owner, [](void* self) {
              (static_cast<Owner*>(self)->*Method)();
              return work_name<Method>();
            }};
  }
  DeferredWork(const DeferredWork&) = delete;
  DeferredWork& operator=(const DeferredWork&) = delete;
  ~DeferredWork() = default;

  [[nodiscard]] bool pending() const { return is_linked(); }
  void cancel() { unlink(); }

 private:
  friend class WorkBudget;
  using Run = WorkName (*)(void* owner);
  DeferredWork(void* owner, Run run) : owner_(owner), run_(run) {}

  void* owner_;
  Run run_;
};

class WorkBudget {
 public:
  static constexpr uint64_t kTimeNs = 500'000;
  // Work reports its cost in units of at most about 1 us. The budget also ends after this many units, which bounds an
  // iteration independently of the clock.
  static constexpr size_t kMaxUnits = 8192;
  // The clock is read once for this many units. An item that may take 30 us or more reports this cost.
  static constexpr size_t kExpensive = 32;

  // With `ends_at_random`, Io::random ends the budget after a few items, so that a simulation runs every continuation.
  WorkBudget(Io& io, bool ends_at_random)
      : io_(io), check_interval_(ends_at_random ? 1 : kExpensive), ends_at_random_(ends_at_random) {}

  // Queues the work behind the other deferred work. It runs from the loop, in this iteration if some budget is left.
  // The call has no effect if the work is already pending.
  void defer(DeferredWork& work) {
    if (!work.pending()) queue_.push_back(work);
  }

  // Returns the size up to which work that cannot be divided runs on the shard instead of the worker pool. That is
  // `usual`, or sometimes 0 with `ends_at_random`.
  [[nodiscard]] size_t inline_limit(size_t usual);
  [[nodiscard]] bool ends_at_random() const { return ends_at_random_; }

  // Only Loop calls these.
  void renew();
  [[nodiscard]] bool has_deferred() const { return !queue_.empty(); }
  // Runs deferred work in order, each at most once, until the budget is spent.
  void run_deferred(StallMonitor* monitor = nullptr);

 private:
  friend class WorkStep;

  // Charges the units and the time since `since_ns`, and returns the current time.
  uint64_t charge(uint64_t since_ns, size_t units);

  Io& io_;
  const size_t check_interval_;
  const bool ends_at_random_;
  IntrusiveList<DeferredWork, DeferredWork> queue_;
  uint64_t used_ns_ = 0;
  uint64_t charged_until_ns_ = 0;  // Nested steps do not charge the same time twice.
  size_t used_units_ = 0;
  bool spent_ = false;
  bool running_deferred_ = false;
};

// One uninterrupted piece of long work. It lives on the stack, and must end before control returns to the loop.
//
// A step always gets its first item, and short work never yields or reads the clock. Beyond that, new work yields to
// work that has been deferred before. Callers that may start many steps in one iteration must therefore defer them.
class WorkStep {
 public:
  explicit WorkStep(WorkBudget& budget) : budget_(budget) {}
  WorkStep(const WorkStep&) = delete;
  WorkStep& operator=(const WorkStep&) = delete;
  ~WorkStep() {
    if (timed_) budget_.charge(checked_ns_, 0);
  }

  // Call this before each item, with the cost of that item. After a true result, all later results are true.
  [[nodiscard]] bool must_yield(size_t units = 1) {
    unchecked_ += units;
    return unchecked_ >= budget_.check_interval_ && check();
  }
  // Reports a cost that is only known after the item.
  void add_cost(size_t units) {
    if (!timed_ && unchecked_ + units >= budget_.check_interval_) start_timing();
    unchecked_ += units;
  }

 private:
  bool check();
  void start_timing();

  WorkBudget& budget_;
  size_t unchecked_ = 0;
  uint64_t checked_ns_ = 0;
  bool timed_ = false;
  bool yielded_ = false;
};

}  // namespace pelton
