#include "reactor/core/stall_monitor.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "reactor/base/duration.h"
#include "reactor/core/loop.h"
#include "reactor/linux/thread_clocks.h"
#include "tests/support/test_io.h"

namespace pelton::stall_monitor_test {
namespace {

// The clocks of a thread, which move only when the test spends time.
class Machine final : public test::TestIo, public StallObserver {
 public:
  uint64_t now_ns() override { return clock_ns; }
  uint64_t coarse_now_ns() override { return clock_ns - (clock_ns % ns_of_ms(4)); }
  ThreadTimes thread_times() override {
    ++samples;
    return times;
  }
  void on_stall(const LoopStall& stall) override { stalls.push_back(stall); }
  void watch_for_freezes() override {}
  TimeSpan last_freeze(uint64_t /*now_ns*/) override { return freeze; }

  uint64_t clock_ns = ns_of_ms(1000);
  ThreadTimes times{.run_queue_ns = 0};
  int samples = 0;
  TimeSpan freeze;
  std::vector<LoopStall> stalls;
};

struct Work {
  void spend() const {
    machine.clock_ns += cpu_ns + no_core_ns + asleep_ns;
    machine.times.cpu_ns += cpu_ns;
    if (machine.times.run_queue_ns) *machine.times.run_queue_ns += no_core_ns;
  }
  void on_completion(int32_t /*result*/) const { spend(); }
  void on_timer() const { spend(); }
  void on_iteration_end() const { spend(); }
  void on_deferred() const { spend(); }

  Machine& machine;
  uint64_t cpu_ns = 0;
  uint64_t no_core_ns = 0;
  uint64_t asleep_ns = 0;
  Completion completion = Completion::bind<&Work::on_completion>(this);
  Timer timer = Timer::bind<&Work::on_timer>(this);
  TurnEnd end = TurnEnd::bind<&Work::on_iteration_end>(this, kPhaseWrite);
  DeferredWork deferred = DeferredWork::bind<&Work::on_deferred>(this);
};

class StallMonitorTest : public ::testing::Test {
 protected:
  StallMonitorTest() { loop_.monitor().set_observer(&machine_); }

  void complete(Work& work) {
    loop_.post(work.completion);
    loop_.run_turn(false);
  }

  Machine machine_;
  Loop loop_{machine_};
};

TEST_F(StallMonitorTest, ReportsEveryStallThatTheLoopCounts) {
  for (const int ms : {9, 10, 11, 1, 500}) {
    Work work{.machine = machine_, .cpu_ns = ns_of_ms(ms)};
    complete(work);
  }
  EXPECT_EQ(loop_.counters().stalled_turns, 2U);
  ASSERT_EQ(machine_.stalls.size(), 2U);
  EXPECT_EQ(machine_.stalls[0].duration_ns, ns_of_ms(11));
  EXPECT_EQ(machine_.stalls[1].cpu_ns, ns_of_ms(500));
}

TEST_F(StallMonitorTest, NamesTheLongestWorkOfAnyKind) {
  const std::vector<const char*> names{"Work::on_completion", "Work::on_timer", "Work::on_iteration_end",
                                       "Work::on_deferred"};
  for (const char* longest : names) {
    const auto work = [&](const char* name) {
      return Work{.machine = machine_, .cpu_ns = ns_of_ms(name == longest ? 40 : 5)};
    };
    Work first = work(names[0]);
    Work second = work(names[1]);
    Work third = work(names[2]);
    Work fourth = work(names[3]);
    loop_.timers().start(second.timer, machine_.clock_ns + ns_of_ms(1));
    machine_.clock_ns += ns_of_ms(2);
    loop_.at_turn_end(third.end);
    loop_.budget().defer(fourth.deferred);
    complete(first);
    ASSERT_FALSE(machine_.stalls.empty());
    EXPECT_EQ(machine_.stalls.back().work, longest);
  }
}

TEST_F(StallMonitorTest, DividesOnlyTheTimeOfTheStall) {
  Work earlier{.machine = machine_, .cpu_ns = 700'000};
  for (int i = 0; i < 101; ++i) complete(earlier);
  Work work{.machine = machine_, .cpu_ns = ns_of_ms(3), .no_core_ns = ns_of_ms(5), .asleep_ns = ns_of_ms(20)};
  complete(work);
  ASSERT_EQ(machine_.stalls.size(), 1U);
  EXPECT_EQ(machine_.stalls[0].cpu_ns, ns_of_ms(3));
  EXPECT_EQ(machine_.stalls[0].no_core_ns, ns_of_ms(5));
  EXPECT_EQ(machine_.stalls[0].asleep_ns, ns_of_ms(20));
}

TEST_F(StallMonitorTest, DoesNotGuessWithoutTheTimeInTheRunQueue) {
  machine_.times.run_queue_ns.reset();
  Work work{.machine = machine_, .no_core_ns = ns_of_ms(20)};
  complete(work);
  ASSERT_EQ(machine_.stalls.size(), 1U);
  EXPECT_EQ(machine_.stalls[0].no_core_ns, std::nullopt);
  EXPECT_EQ(machine_.stalls[0].asleep_ns, std::nullopt);
}

TEST_F(StallMonitorTest, SamplesTheThreadByTimeAndNotByIteration) {
  Work work{.machine = machine_, .cpu_ns = StallMonitor::kSampleAfterWorkNs / 100};
  complete(work);
  machine_.samples = 0;
  for (int i = 0; i < 300; ++i) complete(work);
  EXPECT_EQ(machine_.samples, 3);
}

TEST_F(StallMonitorTest, AnIdleSleepIsNoStall) {
  StallMonitor& monitor = loop_.monitor();
  Work work{.machine = machine_};
  complete(work);
  machine_.clock_ns += ns_of_ms(600);
  monitor.begin_iteration(machine_.clock_ns, std::nullopt);
  monitor.note_arrival(machine_.clock_ns - ns_of_ms(1));
  machine_.clock_ns += ns_of_ms(10'050);
  monitor.begin_iteration(machine_.clock_ns, machine_.clock_ns - ns_of_ms(50));
  EXPECT_TRUE(machine_.stalls.empty());
  EXPECT_FALSE(monitor.follows_stall());
}

TEST_F(StallMonitorTest, FindsEachSignOfALateStart) {
  StallMonitor& monitor = loop_.monitor();
  Work work{.machine = machine_};
  complete(work);
  const uint64_t began_ns = machine_.clock_ns;
  const auto sleep = [&](uint64_t no_core_ns, std::optional<uint64_t> deadline_ns) {
    Work{.machine = machine_, .no_core_ns = no_core_ns, .asleep_ns = ns_of_ms(100)}.spend();
    monitor.begin_iteration(machine_.clock_ns, deadline_ns);
  };
  sleep(ns_of_ms(60), std::nullopt);
  sleep(0, machine_.clock_ns + 1);
  sleep(0, std::nullopt);
  monitor.note_arrival(machine_.clock_ns - ns_of_ms(70));
  ASSERT_EQ(machine_.stalls.size(), 3U);
  EXPECT_EQ(machine_.stalls[0].no_core_ns, ns_of_ms(60));
  EXPECT_EQ(machine_.stalls[1].asleep_ns, ns_of_ms(100) - 1);
  EXPECT_EQ(machine_.stalls[2].duration_ns, ns_of_ms(70));
  EXPECT_TRUE(monitor.follows_stall());
  monitor.note_arrival(machine_.clock_ns - ns_of_ms(90));
  EXPECT_EQ(monitor.late_starts(), 4U);
  EXPECT_EQ(machine_.stalls.back().duration_ns, ns_of_ms(20));
  EXPECT_EQ(monitor.lost_between(began_ns, machine_.clock_ns), ns_of_ms(250) - 1);
  EXPECT_EQ(monitor.lost_between(began_ns, began_ns + ns_of_ms(110)), ns_of_ms(10));
}

TEST_F(StallMonitorTest, ShortWaitsForACoreDoNotAddUpToAStall) {
  Work idle{.machine = machine_};
  complete(idle);
  for (int i = 0; i < 4; ++i) {
    Work{.machine = machine_, .no_core_ns = ns_of_ms(3), .asleep_ns = ns_of_ms(1)}.spend();
    complete(idle);
  }
  machine_.clock_ns += ns_of_ms(20);
  loop_.monitor().begin_iteration(machine_.clock_ns, std::nullopt);
  EXPECT_TRUE(machine_.stalls.empty());
}

TEST_F(StallMonitorTest, APollCanCompute) {
  Work idle{.machine = machine_};
  complete(idle);
  Work{.machine = machine_, .cpu_ns = ns_of_ms(15)}.spend();
  complete(idle);
  ASSERT_EQ(machine_.stalls.size(), 1U);
  EXPECT_EQ(machine_.stalls[0].cpu_ns, ns_of_ms(15));
  EXPECT_EQ(machine_.stalls[0].asleep_ns, 0U);
}

TEST_F(StallMonitorTest, ABlockedCallIsNotLostTime) {
  const uint64_t began_ns = machine_.clock_ns;
  Work work{.machine = machine_, .no_core_ns = ns_of_ms(5), .asleep_ns = ns_of_ms(200)};
  complete(work);
  EXPECT_EQ(loop_.monitor().lost_between(began_ns, machine_.clock_ns), ns_of_ms(5));
  EXPECT_EQ(loop_.monitor().stalled_between(began_ns, machine_.clock_ns), ns_of_ms(205));
}

TEST_F(StallMonitorTest, AFreezeIsLostTimeInASleepAndInABlockedCall) {
  StallMonitor& monitor = loop_.monitor();
  Work idle{.machine = machine_};
  complete(idle);
  const uint64_t began_ns = machine_.clock_ns;
  machine_.freeze = {began_ns + ns_of_ms(1), began_ns + ns_of_ms(8)};
  machine_.clock_ns += ns_of_ms(9);
  complete(idle);
  EXPECT_EQ(monitor.lost_between(began_ns, machine_.clock_ns), ns_of_ms(7));
  EXPECT_TRUE(machine_.stalls.empty());

  machine_.freeze = {machine_.clock_ns, machine_.clock_ns + ns_of_ms(11)};
  Work blocked{.machine = machine_, .asleep_ns = ns_of_ms(12)};
  complete(blocked);
  EXPECT_EQ(monitor.lost_between(began_ns, machine_.clock_ns), ns_of_ms(18));
  ASSERT_EQ(machine_.stalls.size(), 1U);
  EXPECT_EQ(machine_.stalls[0].frozen_ns, ns_of_ms(11));
}

TEST_F(StallMonitorTest, ALoopThatHasRunWasNotFrozen) {
  Work work{.machine = machine_, .cpu_ns = ns_of_ms(1)};
  const uint64_t began_ns = machine_.clock_ns;
  machine_.freeze = {began_ns, began_ns + ns_of_ms(8)};
  for (int i = 0; i < 9; ++i) complete(work);
  EXPECT_EQ(loop_.monitor().lost_between(began_ns, machine_.clock_ns), 0U);
}

TEST(ThreadClocksTest, TheThreadsTimesRise) {
  ThreadClocks clocks;
  const ThreadTimes first = clocks.read();
  const ThreadTimes second = clocks.read();
  EXPECT_GT(first.cpu_ns, 0U);
  EXPECT_GE(second.cpu_ns, first.cpu_ns);
  EXPECT_GE(second.run_queue_ns, first.run_queue_ns);
}

}  // namespace
}  // namespace pelton::stall_monitor_test
