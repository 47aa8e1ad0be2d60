#include "reactor/workers/helper_threads.h"

#include <gtest/gtest.h>
#include <pthread.h>
#include <sched.h>

#include <array>
#include <chrono>
#include <deque>
#include <thread>

#include "reactor/core/cores.h"
#include "reactor/core/mailbox.h"
#include "tests/support/test_io.h"

namespace pelton::helper_threads_test {
namespace {

struct Context final : HelperContext {
  explicit Context(const std::atomic<bool>& its_stopping) : stopping(its_stopping) { ++alive; }
  ~Context() override { --alive; }
  static inline std::atomic<int> alive{0};
  const std::atomic<bool>& stopping;
};
std::unique_ptr<HelperContext> make_context(const std::atomic<bool>& stopping) {
  return std::make_unique<Context>(stopping);
}

// A job that notes where it ran and can be held.
struct Job {
  void work(HelperContext& context) {
    worked_on = std::this_thread::get_id();
    ::sched_getaffinity(0, sizeof cores, &cores);
    begun = true;
    while (held && !static_cast<Context&>(context).stopping) std::this_thread::yield();
    seen_stopping = static_cast<Context&>(context).stopping;
  }
  void done(Shard& here) {
    done_on = &here;
    if (order != nullptr) order->push_back(number);
  }

  std::thread::id worked_on;
  cpu_set_t cores{};
  std::atomic<bool> begun{false};
  std::atomic<bool> held{false};
  bool seen_stopping = false;
  Shard* done_on = nullptr;
  std::vector<int>* order = nullptr;
  int number = 0;
  HelperJob job = HelperJob::bind<&Job::work, &Job::done>(this);
};

struct Helpers : testing::Test {
  test::TestIo zero_io, one_io;
  Mailboxes mailboxes{2};
  Shard zero{0, zero_io, mailboxes}, one{1, one_io, mailboxes};

  void turn_until_done(std::initializer_list<Job*> jobs) {
    for (Job* job : jobs) {
      while (job->done_on == nullptr) {
        zero.loop().run_turn(false);
        one.loop().run_turn(false);
      }
    }
  }
  static void wait_begun(Job& job) {
    while (!job.begun) std::this_thread::yield();
  }
};

TEST_F(Helpers, WorkRunsElsewhereAndEndsAtHome) {
  HelperThreads helpers(2, {}, &make_context);
  Job a, b;
  ASSERT_TRUE(helpers.submit(zero, a.job, {7, 7}));
  ASSERT_TRUE(helpers.submit(one, b.job, {7, 7}));
  turn_until_done({&a, &b});
  EXPECT_NE(a.worked_on, std::this_thread::get_id());
  EXPECT_EQ(a.worked_on, b.worked_on);
  EXPECT_EQ(a.done_on, &zero);
  EXPECT_EQ(b.done_on, &one);
}

TEST_F(Helpers, JobsBeginInOrder) {
  HelperThreads helpers(2, {}, &make_context);
  std::vector<int> order;
  std::deque<Job> jobs(100);
  for (int i = 0; i < 100; ++i) {
    jobs[static_cast<size_t>(i)].order = &order;
    jobs[static_cast<size_t>(i)].number = i;
    ASSERT_TRUE(helpers.submit(zero, jobs[static_cast<size_t>(i)].job, {7, 7}));
  }
  turn_until_done({&jobs.back()});
  for (int i = 0; i < 100; ++i) EXPECT_EQ(order[static_cast<size_t>(i)], i);
}

TEST_F(Helpers, TooManyAreRefused) {
  HelperThreads helpers(2, {.threads = 1, .jobs = {.of_client = 3}}, &make_context);
  Job running, first, second, third;
  running.held = true;
  ASSERT_TRUE(helpers.submit(zero, running.job, {7, 7}));
  wait_begun(running);
  EXPECT_TRUE(helpers.submit(zero, first.job, {7, 7}));
  EXPECT_TRUE(helpers.submit(zero, second.job, {7, 7}));
  EXPECT_FALSE(helpers.submit(zero, third.job, {7, 7}));
  HelperThreads::Usage usage = helpers.usage();
  EXPECT_EQ(usage.running, 1u);
  EXPECT_EQ(usage.waiting, 2u);
  EXPECT_EQ(usage.refused, 1u);
  running.held = false;
  turn_until_done({&running, &first, &second});
  EXPECT_EQ(helpers.usage().waiting, 0u);
  EXPECT_TRUE(helpers.submit(zero, third.job, {7, 7}));
  turn_until_done({&third});
}

TEST_F(Helpers, TooManyOfOneClientKeepNobodyElseOut) {
  HelperThreads helpers(2, {.threads = 1, .jobs = {.of_client = 3, .total = 4}}, &make_context);
  Job running, first, second, third, other, too_many;
  running.held = true;
  ASSERT_TRUE(helpers.submit(zero, running.job, {1, 1}));
  wait_begun(running);
  EXPECT_TRUE(helpers.submit(zero, first.job, {1, 1}));
  EXPECT_TRUE(helpers.submit(zero, second.job, {1, 1}));
  EXPECT_FALSE(helpers.submit(zero, third.job, {1, 1}));
  EXPECT_TRUE(helpers.submit(zero, other.job, {2, 2}));
  EXPECT_FALSE(helpers.submit(zero, too_many.job, {3, 3}));
  EXPECT_TRUE(helpers.submit(one, too_many.job, {3, 3})) << "each shard has its own";
  running.held = false;
  turn_until_done({&running, &first, &second, &other, &too_many});
}

TEST_F(Helpers, ClientsTakeTurns) {
  HelperThreads helpers(2, {}, &make_context);
  std::vector<int> order;
  Job running, of_other;
  std::deque<Job> many(20);
  running.held = true;
  ASSERT_TRUE(helpers.submit(zero, running.job, {1, 1}));
  wait_begun(running);
  for (int i = 0; i < 20; ++i) {
    Job& each = many[static_cast<size_t>(i)];
    each.order = &order;
    each.number = i;
    ASSERT_TRUE(helpers.submit(zero, each.job, {1, 1}));
  }
  of_other.order = &order;
  of_other.number = 100;
  ASSERT_TRUE(helpers.submit(zero, of_other.job, {2, 2}));
  running.held = false;
  turn_until_done({&many.back(), &of_other});
  EXPECT_EQ(order[1], 100) << "after one job of the client that was there first";
  order.erase(order.begin() + 1);
  for (int i = 0; i < 20; ++i) EXPECT_EQ(order[static_cast<size_t>(i)], i);
}

TEST_F(Helpers, ShortJobsDoNotWaitForLongOnes) {
  HelperThreads helpers(2, {.threads = 2}, &make_context);
  Job long_one, other, before, after, next;
  long_one.held = other.held = true;
  ASSERT_TRUE(helpers.submit(zero, long_one.job, {1, 1}));
  ASSERT_TRUE(helpers.submit(zero, other.job, {1, 1}));
  ASSERT_TRUE(helpers.submit(zero, before.job, {2, 2, HelperTurn::kShortNs}));
  turn_until_done({&before});
  wait_begun(long_one);
  wait_begun(other);
  ASSERT_TRUE(helpers.submit(zero, next.job, {3, 3}));
  ASSERT_TRUE(helpers.submit(zero, after.job, {2, 2, HelperTurn::kShortNs}));
  turn_until_done({&after});
  EXPECT_FALSE(next.begun) << "a long one waits for the threads that do them";
  long_one.held = other.held = false;
  turn_until_done({&long_one, &other, &next});
}

TEST_F(Helpers, ThePoolGrowsToItsSizeAndShrinksWhenIdle) {
  HelperThreads helpers(2, {.threads = 16, .idle_ms = 1}, &make_context);
  EXPECT_EQ(helpers.usage().threads, 0u);
  for (int round = 0; round < 2; ++round) {
    std::array<Job, 16> jobs;
    uint64_t client = 0;
    for (Job& each : jobs) {
      each.held = true;
      ASSERT_TRUE(helpers.submit(zero, each.job, {++client, 1}));
      wait_begun(each);
      EXPECT_EQ(helpers.usage().threads, std::min<size_t>(client + 1, 16));
    }
    Job waiting, brief;
    ASSERT_TRUE(helpers.submit(zero, waiting.job, {++client, 1}));
    ASSERT_TRUE(helpers.submit(zero, brief.job, {++client, 1, HelperTurn::kShortNs}));
    turn_until_done({&brief});
    EXPECT_FALSE(waiting.begun);
    for (Job& each : jobs) each.held = false;
    for (Job& each : jobs) turn_until_done({&each});
    turn_until_done({&waiting});
    while (helpers.usage().threads > 1 || Context::alive > 0) std::this_thread::yield();
  }
}

TEST_F(Helpers, NoJobIsLostWhileThreadsStartAndEnd) {
  HelperThreads helpers(2, {.threads = 8, .idle_ms = 0}, &make_context);
  auto requests = [&](Shard& shard) {
    for (int round = 0; round < 300; ++round) {
      std::array<Job, 4> jobs;
      for (Job& each : jobs) ASSERT_TRUE(helpers.submit(shard, each.job, {shard.id(), 1}));
      for (Job& each : jobs)
        while (each.done_on == nullptr) shard.loop().run_turn(true);
    }
  };
  std::thread other(requests, std::ref(one));
  requests(zero);
  other.join();
  EXPECT_EQ(helpers.usage().waiting + helpers.usage().running, 0u);
}

// No thread can start while this exists, because the default stack does not fit into the address space.
struct ThreadLimit {
  ThreadLimit() {
    pthread_attr_t huge;
    ::pthread_getattr_default_np(&before);
    ::pthread_attr_init(&huge);
    ::pthread_attr_setstacksize(&huge, size_t{1} << 60);
    EXPECT_EQ(::pthread_setattr_default_np(&huge), 0);
    ::pthread_attr_destroy(&huge);
  }
  ~ThreadLimit() {
    ::pthread_setattr_default_np(&before);
    ::pthread_attr_destroy(&before);
  }
  pthread_attr_t before{};
};

TEST_F(Helpers, JobsWaitAtAThreadLimit) {
  HelperThreads helpers(2, {.threads = 4}, &make_context);
  helpers.start_early();
  Job first, second, later;
  {
    ThreadLimit limit;
    ASSERT_TRUE(helpers.submit(zero, first.job, {1, 1}));
    ASSERT_TRUE(helpers.submit(zero, second.job, {2, 2, HelperTurn::kShortNs}));
    turn_until_done({&first, &second});
    EXPECT_EQ(helpers.usage().threads, 1u);
  }
  later.held = true;
  ASSERT_TRUE(helpers.submit(zero, later.job, {1, 1}));
  wait_begun(later);
  EXPECT_EQ(helpers.usage().threads, 2u);
  later.held = false;
  turn_until_done({&later});
}

TEST_F(Helpers, BytesAreBounded) {
  HelperThreads helpers(2, {.threads = 2, .byte_limit = 100}, &make_context);
  HelperLoan first, second, third;
  Job large, small, free_of_charge;
  ASSERT_TRUE(helpers.submit(zero, large.job, {1, 1}, first, 1000));  // nobody else has any
  turn_until_done({&large});
  ASSERT_TRUE(helpers.submit(zero, small.job, {2, 2}, second, 50));
  ASSERT_TRUE(helpers.submit(zero, free_of_charge.job, {3, 3}));
  turn_until_done({&free_of_charge});
  std::this_thread::sleep_for(std::chrono::milliseconds(20));
  EXPECT_FALSE(small.begun);
  helpers.release(first, 1000);
  turn_until_done({&small});
  Job more;
  ASSERT_TRUE(helpers.submit(zero, more.job, {3, 3}, third, 51));
  std::this_thread::sleep_for(std::chrono::milliseconds(20));
  EXPECT_FALSE(more.begun);
  helpers.release(second, 20);
  turn_until_done({&more});
  helpers.release(second, 30);
  helpers.release(third, 51);
}

TEST_F(Helpers, OneLoanAtATimeMayGrowBeyondTheLimit) {
  HelperThreads helpers(2, {.threads = 1, .byte_limit = 100}, &make_context);
  HelperLoan first, second;
  std::deque<Job> of_first(5), of_second(5);
  // Turn by turn: both have some when the limit is reached, and neither gives any back before its end.
  for (size_t i = 0; i < 5; ++i) {
    ASSERT_TRUE(helpers.submit(zero, of_first[i].job, {1, 1}, first, 40));
    ASSERT_TRUE(helpers.submit(zero, of_second[i].job, {2, 2}, second, 40));
  }
  for (Job& each : of_first) turn_until_done({&each});
  EXPECT_EQ(of_second.back().done_on, nullptr);
  helpers.release(first, 200);
  for (Job& each : of_second) turn_until_done({&each});
  helpers.release(second, 200);
}

// A wake that is lost, or a loan that waits for ever, keeps this from ending.
TEST_F(Helpers, ShardsSubmitAndReleaseSideBySide) {
  HelperThreads helpers(2, {.threads = 2, .byte_limit = 100}, &make_context);
  auto requests = [&](Shard& shard) {
    for (uint64_t round = 0; round < 1'000; ++round) {
      HelperLoan loan;
      std::array<Job, 3> jobs;
      HelperTurn turn{shard.id(), 1, round % 3 == 0 ? HelperTurn::kShortNs : HelperTurn::kUnknownNs};
      for (Job& each : jobs) ASSERT_TRUE(helpers.submit(shard, each.job, turn, loan, 40));
      for (Job& each : jobs)
        while (each.done_on == nullptr) shard.loop().run_turn(true);
      EXPECT_LE(helpers.usage().reserved, 100u + 120u);
      helpers.release(loan, 120);
    }
  };
  std::thread other(requests, std::ref(one));
  requests(zero);
  other.join();
  EXPECT_EQ(helpers.usage().reserved + helpers.usage().waiting + helpers.usage().running, 0u);
}

TEST_F(Helpers, AHelperIsNotHeldToTheCoreOfTheShardThatStartedIt) {
  HelperThreads helpers(2, {}, &make_context);
  Job job;
  std::thread([&] {
    run_on_core(allowed_cores().front());
    ASSERT_TRUE(helpers.submit(zero, job.job, {7, 7}));
  }).join();
  turn_until_done({&job});
  EXPECT_EQ(static_cast<size_t>(CPU_COUNT(&job.cores)), allowed_cores().size());
}

TEST(HelperAdmission, OneAddressDoesNotFillTheLine) {
  HelperAdmission admission({.of_client = 2, .of_address = 3, .total = 4});
  EXPECT_TRUE(admission.admit({1, 1}));
  EXPECT_TRUE(admission.admit({1, 1}));
  EXPECT_FALSE(admission.admit({1, 1}));
  EXPECT_TRUE(admission.admit({2, 1}));
  EXPECT_FALSE(admission.admit({3, 1}));
  EXPECT_TRUE(admission.admit({4, 2}));
  EXPECT_FALSE(admission.admit({5, 3}));
  admission.came_home({1, 1});
  EXPECT_TRUE(admission.admit({1, 1}));
}

TEST_F(Helpers, StoppingReachesTheWork) {
  HelperThreads helpers(2, {}, &make_context);
  Job job;
  job.held = true;
  ASSERT_TRUE(helpers.submit(zero, job.job, {7, 7}));
  wait_begun(job);
  helpers.stop();
  turn_until_done({&job});
  EXPECT_TRUE(job.seen_stopping);
}

TEST_F(Helpers, TheEndDropsWhatWaits) {
  Job running, waiting;
  {
    HelperThreads helpers(2, {}, &make_context);
    running.held = true;
    ASSERT_TRUE(helpers.submit(zero, running.job, {7, 7}));
    wait_begun(running);
    ASSERT_TRUE(helpers.submit(zero, waiting.job, {7, 7}));
    helpers.stop();
  }
  EXPECT_FALSE(waiting.job.is_linked());
  EXPECT_TRUE(running.seen_stopping) << "it has come to its end";
}

TEST_F(Helpers, WithoutThreadsTheLoopWorks) {
  HelperThreads helpers(2, {.threads = 0}, &make_context);
  HelperLoan loan;
  Job a, b;
  ASSERT_TRUE(helpers.submit(zero, a.job, {7, 7}, loan, 10));
  ASSERT_TRUE(helpers.submit(one, b.job, {7, 7}, loan, 10));
  EXPECT_FALSE(a.begun) << "never inside the call";
  turn_until_done({&a, &b});
  EXPECT_EQ(a.worked_on, std::this_thread::get_id());
  EXPECT_EQ(a.done_on, &zero);
  EXPECT_EQ(b.done_on, &one);
}

}  // namespace
}  // namespace pelton::helper_threads_test
