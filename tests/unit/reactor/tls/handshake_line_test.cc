#include "reactor/tls/handshake_line.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <deque>
#include <memory>
#include <thread>

#include "reactor/core/mailbox.h"
#include "reactor/core/shard.h"
#include "tests/support/test_io.h"

namespace pelton::handshake_line_test {
namespace {

struct Context final : HelperContext {};
std::unique_ptr<HelperContext> make_context(const std::atomic<bool>&) { return std::make_unique<Context>(); }

// Notes where it was computed, and who went on.
struct Step final : HandshakeStep {
  void compute() override { computed_on = std::this_thread::get_id(); }
  bool is_wanted() const override { return wanted; }
  void then() override {
    went_on_after = computed_on;
    went_on_on = std::this_thread::get_id();
  }
  bool done() const { return went_on_on != std::thread::id(); }

  bool wanted = true;
  std::thread::id computed_on, went_on_after, went_on_on;
};

struct HandshakeLineTest : testing::Test {
  test::TestIo io;
  Mailboxes mailboxes{1};
  Shard shard{0, io, mailboxes};
  HandshakeLine line{shard.loop()};
  std::deque<Step> steps{10};

  void run_all(bool slow) {
    for (Step& step : steps) line.wait(step, slow);
    while (!line.idle()) shard.loop().run_turn(false);
  }
  void expect_all(bool here) {
    for (const Step& step : steps) {
      ASSERT_TRUE(step.done());
      EXPECT_EQ(step.went_on_on, std::this_thread::get_id());
      EXPECT_EQ(step.went_on_after == std::this_thread::get_id(), here);
    }
  }
};

TEST_F(HandshakeLineTest, SlowStepsAreComputedByHelpersAndGoOnHere) {
  HelperThreads helpers(1, {}, &make_context);
  line.use_helpers(shard, helpers);
  run_all(true);
  expect_all(false);
}

TEST_F(HandshakeLineTest, OthersAreComputedHere) {
  HelperThreads helpers(1, {}, &make_context);
  line.use_helpers(shard, helpers);
  run_all(false);
  expect_all(true);
}

TEST_F(HandshakeLineTest, WhatHelpersDoNotTakeIsComputedHere) {
  HelperThreads helpers(1, {.jobs = {.total = 0}}, &make_context);
  line.use_helpers(shard, helpers);
  run_all(true);
  expect_all(true);
  EXPECT_EQ(helpers.usage().waiting, 0u);
}

TEST_F(HandshakeLineTest, WhatNobodyWantsIsNotComputed) {
  HelperThreads helpers(1, {}, &make_context);
  line.use_helpers(shard, helpers);
  for (Step& step : steps) step.wanted = false;
  run_all(true);
  for (const Step& step : steps) {
    EXPECT_TRUE(step.done());
    EXPECT_EQ(step.computed_on, std::thread::id());
  }
}

TEST_F(HandshakeLineTest, TheShardHelpsWhenManyWait) {
  HelperThreads helpers(1, {}, &make_context);
  line.use_helpers(shard, helpers);
  steps.resize(HandshakeLine::kManySlow + 10);
  run_all(true);
  auto is_here = [](const Step& step) { return step.went_on_after == std::this_thread::get_id(); };
  EXPECT_GE(std::ranges::count_if(steps, is_here), 1);
  EXPECT_LT(std::ranges::count_if(steps, is_here), 12);
}

// Its clock moves with what is computed.
struct ClockedIo final : test::TestIo {
  uint64_t now_ns() override { return now; }
  uint64_t now = 1;
};

struct LongStep final : HandshakeStep {
  explicit LongStep(ClockedIo& its_io) : io(its_io) {}
  void compute() override { io.now += HandshakeLine::kShareNs / 4; }
  void then() override { done = true; }
  ClockedIo& io;
  bool done = false;
};

TEST(HandshakeLine, ACrowdGetsItsShareOfEachTurn) {
  ClockedIo io;
  Mailboxes mailboxes{1};
  Shard shard{0, io, mailboxes};
  HandshakeLine line{shard.loop()};
  std::deque<LongStep> steps;
  for (int i = 0; i < 10; ++i) line.wait(steps.emplace_back(io), false);
  for (int after_turn : {4, 8, 10}) {
    shard.loop().run_turn(false);
    EXPECT_EQ(std::ranges::count_if(steps, &LongStep::done), after_turn);
  }
  EXPECT_TRUE(line.idle());
}

}  // namespace
}  // namespace pelton::handshake_line_test
