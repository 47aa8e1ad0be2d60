// Passes runs the loops of a request handler in steps of the shard's WorkBudget. The handler's function is called again
// for each step, and skips the passes and items that it has completed.
//
//   void prepare(BrokerShard& here, Request& request) {
//     State& state = *static_cast<State*>(request.state);
//     Passes passes(request, state.position, state.count);
//     passes.make(state.slots, state.count);
//     passes.each(state.slots, [&](Slot& slot) { locate(here, slot); });
//     if (!passes.finish()) return request.continue_in_order(&prepare);
//     ...
//   }
//
// Every step must declare the same passes, and a range must not change once its pass has begun. Code between the passes
// runs in every step. Whatever a later step needs belongs in the request's state. The simulations check the first rule.
#pragma once

#include <algorithm>
#include <cstddef>
#include <memory>
#include <span>

#include "broker/core/request/pass_sequence.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/base/invariant.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker {

class Passes {
 public:
  // The progress between two steps. After finish() it can serve the next function.
  struct Position {
    size_t pass = 0;
    size_t item = 0;
    size_t inner = 0;
    size_t inner_count = 0;
    size_t visited = 0;
    bool entered = false;
    PassSequence::Mark interrupted{};
  };

  // `size` is the request's number of topics and partitions, or a similar measure that is the same in every step. A
  // request of ordinary size runs in one step without using the budget. In the simulation, that is only one partition.
  Passes(Request& request, Position& position, size_t size)
      : request_(request),
        step_(request.here().shard.loop().budget()),
        at_(position),
        in_steps_(size > 2 && (size > kMaxOrdinarySize || request.here().shard.loop().budget().ends_at_random())) {}

  [[nodiscard]] bool in_steps() const { return in_steps_; }

  template <class Run>
  void once(Run run) {
    if (!begin_pass<Run>(1)) return;
    run();
    end_pass();
  }

  // Calls visit(index) for each index below `count`.
  template <class Visit>
  void repeat(size_t count, Visit visit) {
    if (!begin_pass<Visit>(count)) return;
    for (; at_.item < count; ++at_.item) {
      if (must_yield()) return;
      visit(at_.item);
    }
    end_pass();
  }

  template <class T, class Visit>
  void each(std::span<T> items, Visit visit) {
    repeat(items.size(), [&](size_t index) { visit(items[index]); });
  }

  // Calls enter(outer) for each index below `count`, which returns a number of inner items. Then calls
  // visit(outer, inner, total) for each of those, where `total` is the item's index among all inner items.
  template <class Enter, class Visit>
  void nested(size_t count, Enter enter, Visit visit) {
    if (!begin_pass<Visit>(count)) return;
    for (; at_.item < count; ++at_.item, at_.inner = 0, at_.entered = false) {
      if (!at_.entered) {
        if (must_yield()) return;
        at_.inner_count = enter(at_.item);
        at_.entered = true;
      }
      for (; at_.inner < at_.inner_count; ++at_.inner, ++at_.visited) {
        if (must_yield()) return;
        visit(at_.item, at_.inner, at_.visited);
      }
    }
    end_pass();
  }

  // Sets `items` to `count` value-initialized objects that the request owns. See Request::reserve_states().
  template <class T>
  void make(std::span<T>& items, size_t count) {
    once([&] { items = request_.reserve_states<T>(count); });
    repeat(items.size(), [&](size_t index) { std::construct_at(items.data() + index); });
  }

  // A heap sort needs no state besides the position.
  template <class T, class Less>
  void sort(std::span<T> items, Less less) {
    if (!in_steps_) return once([&] { std::ranges::sort(items, less); });
    repeat(items.size(), [&](size_t done) { std::ranges::push_heap(items.first(done + 1), less); });
    repeat(items.size(), [&](size_t done) { std::ranges::pop_heap(items.first(items.size() - done), less); });
  }

  // Reports that the current item costs more than 1 unit of the budget.
  void add_cost(size_t units) {
    if (in_steps_) step_.add_cost(units);
  }

  // Returns whether all passes are complete. Otherwise the caller must arrange its next step.
  [[nodiscard]] bool finish() {
    expect_invariant(yielded_ || declared_ == at_.pass, "no step of a handler omits passes");
    if (!yielded_) at_ = {};
    return !yielded_;
  }

 private:
  // A handler's passes over this many partitions take about 0.2 ms.
  static constexpr size_t kMaxOrdinarySize = 256;

  template <class Code>
  bool begin_pass(size_t count) {
    if (yielded_) return false;
    if (checks_invariants()) sequence_.add<Code>(count);
    if (declared_++ != at_.pass) return false;
    sequence_.check_resumption(at_.interrupted);
    return true;
  }
  void end_pass() { at_ = {.pass = at_.pass + 1}; }
  bool must_yield() {
    yielded_ = in_steps_ && step_.must_yield();
    if (yielded_) at_.interrupted = sequence_.mark();
    return yielded_;
  }

  Request& request_;
  WorkStep step_;
  Position& at_;
  const bool in_steps_;
  PassSequence sequence_;
  size_t declared_ = 0;
  bool yielded_ = false;
};

}  // namespace pelton::broker
