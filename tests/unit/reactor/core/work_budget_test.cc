#include "reactor/core/work_budget.h"

#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <set>

#include "reactor/core/loop.h"
#include "tests/support/test_io.h"

namespace pelton::work_budget_test {
namespace {

class ClockIo final : public test::TestIo {
 public:
  uint64_t now_ns() override {
    ++clock_reads;
    return now;
  }
  void poll(ReadyList& /*ready*/, std::optional<uint64_t> /*deadline_ns*/) override {}

  uint64_t now = 1'000'000'000;
  size_t clock_reads = 0;
};

struct Sweep {
  Sweep(Loop& its_loop, size_t items, uint64_t its_item_ns, size_t its_cost = 1)
      : loop(its_loop), left(items), item_ns(its_item_ns), cost(its_cost) {}
  void run() {
    WorkStep step(loop.budget());
    for (; left > 0; --left) {
      if (step.must_yield(cost)) return loop.budget().defer(rest);
      static_cast<ClockIo&>(loop.io()).now += item_ns;
    }
  }

  Loop& loop;
  size_t left;
  uint64_t item_ns;
  size_t cost;
  DeferredWork rest = DeferredWork::bind<&Sweep::run>(this);
};

struct Alarm {
  void fire() { fired = true; }
  bool fired = false;
  Timer timer = Timer::bind<&Alarm::fire>(this);
};

TEST(WorkBudget, TenSweepsShareOneBudgetAndTakeTurns) {
  ClockIo io;
  Loop loop(io);
  std::deque<Sweep> sweeps;
  for (int count = 0; count < 10; ++count) loop.budget().defer(sweeps.emplace_back(loop, 5000, 1000).rest);
  for (int iteration = 0; iteration < 10; ++iteration) loop.run_turn(false);
  for (const Sweep& sweep : sweeps) EXPECT_LT(sweep.left, 5000);
  while (loop.run_turn(false)) continue;
  for (const Sweep& sweep : sweeps) EXPECT_EQ(sweep.left, 0);
  EXPECT_GE(loop.counters().longest_turn_ns, WorkBudget::kTimeNs);
  EXPECT_LE(loop.counters().longest_turn_ns, WorkBudget::kTimeNs + 64'000);
}

TEST(WorkBudget, UnitsEndItWhenTheClockStands) {
  ClockIo io;
  Loop loop(io);
  Sweep sweep(loop, 3 * WorkBudget::kMaxUnits, 0);
  loop.budget().defer(sweep.rest);
  loop.run_turn(false);
  EXPECT_EQ(sweep.left, (2 * WorkBudget::kMaxUnits) + 1);
  EXPECT_EQ(loop.sleep_deadline(), 0);
}

TEST(WorkBudget, ShortWorkNeitherYieldsNorReadsTheClock) {
  ClockIo io;
  Loop loop(io);
  Sweep waiting(loop, 1, 0);
  loop.budget().defer(waiting.rest);
  io.clock_reads = 0;
  Sweep brief(loop, WorkBudget::kExpensive - 1, 0);
  brief.run();
  EXPECT_EQ(brief.left, 0);
  EXPECT_EQ(io.clock_reads, 0);
}

TEST(WorkBudget, NewWorkGetsOneExpensiveItemAndThenQueues) {
  ClockIo io;
  Loop loop(io);
  Sweep waiting(loop, 1, 0);
  loop.budget().defer(waiting.rest);
  Sweep late(loop, 5, 0, WorkBudget::kExpensive);
  late.run();
  EXPECT_EQ(late.left, 4);
  loop.run_turn(false);
  EXPECT_EQ(waiting.left, 0);
  EXPECT_EQ(late.left, 0);
}

TEST(WorkBudget, DestroyedWorkDoesNotRun) {
  ClockIo io;
  Loop loop(io);
  {
    Sweep gone(loop, 1, 0);
    loop.budget().defer(gone.rest);
  }
  EXPECT_FALSE(loop.run_turn(false));
}

TEST(WorkBudget, TimersOfOneInstantFireInOrderOverSeveralIterations) {
  ClockIo io;
  Loop loop(io);
  std::deque<Alarm> alarms(WorkBudget::kMaxUnits);
  for (Alarm& alarm : alarms) loop.timers().start(alarm.timer, io.now + 1'000'000);
  io.now += 1'000'000;
  loop.run_turn(false);
  EXPECT_TRUE(alarms.front().fired);
  EXPECT_TRUE(alarms[alarms.size() / 4].timer.active());
  loop.timers().cancel(alarms.back().timer);
  while (loop.run_turn(false)) continue;
  EXPECT_TRUE(alarms[alarms.size() - 2].fired);
  EXPECT_FALSE(alarms.back().fired);
}

TEST(WorkBudget, AShuffledLoopEndsItAtRandomItems) {
  ClockIo io;
  Loop loop(io, /*shuffle=*/true);
  Sweep sweep(loop, 2000, 0);
  loop.budget().defer(sweep.rest);
  std::set<size_t> lengths;
  while (sweep.left > 0) {
    const size_t before = sweep.left;
    loop.run_turn(false);
    lengths.insert(before - sweep.left);
  }
  EXPECT_GT(lengths.size(), 5);
  EXPECT_GE(*lengths.begin(), 1);
}

}  // namespace
}  // namespace pelton::work_budget_test
