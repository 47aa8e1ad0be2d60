#include "reactor/net/send_turns.h"

#include <memory>
#include <numeric>
#include <vector>

#include <gtest/gtest.h>

#include "tests/support/test_io.h"

namespace pelton::send_turns_test {
namespace {

constexpr size_t kMiB = 1 << 20;
constexpr size_t kMost = 2 * kMiB;  // of one socket

// A socket that takes all it is given.
struct Socket {
  Socket(SendTurns& its_turns, size_t bytes, SendCost its_cost) : turns(its_turns), left(bytes), cost(its_cost) {}
  void send() {
    size_t share = std::min(turns.share(kMost, left, cost), left);
    turns.take(share, cost);
    left -= share;
    got += share;
    if (left > 0) turns.wait(turn);
  }
  SendTurns& turns;
  size_t left;
  SendCost cost;
  size_t got = 0;
  TurnPlace turn{this, [](void* self) { static_cast<Socket*>(self)->send(); }};
};

class SendTurnsTest : public ::testing::Test {
 protected:
  void add(size_t count, size_t bytes, SendCost cost = SendCost::kPlain) {
    for (size_t i = 0; i < count; ++i) sockets.push_back(std::make_unique<Socket>(turns, bytes, cost));
    for (size_t i = sockets.size() - count; i < sockets.size(); ++i) sockets[i]->send();
  }
  size_t sent() const {
    return std::accumulate(sockets.begin(), sockets.end(), size_t{0},
                           [](size_t sum, const auto& socket) { return sum + socket->got; });
  }

  test::TestIo io;
  Loop loop{io};
  SendTurns turns{loop};
  std::vector<std::unique_ptr<Socket>> sockets;
};

TEST_F(SendTurnsTest, ATurnIsBoundedAndAllComeToIt) {
  add(100, 1000 * kMiB);
  for (size_t turn = 1; turn <= 20; ++turn) {
    loop.run_turn(false);
    EXPECT_EQ(sent(), turn * SendTurns::kTurnBytes);
  }
  for (const auto& socket : sockets) EXPECT_GT(socket->got, 0u);
}

TEST_F(SendTurnsTest, WhatIsEncryptedCountsAsMore) {
  add(16, 1000 * kMiB, SendCost::kWeEncrypt);
  for (size_t turn = 1; turn <= 20; ++turn) {
    loop.run_turn(false);
    EXPECT_NEAR(static_cast<double>(sent()), static_cast<double>(turn * SendTurns::kTurnBytes / 4), 16.0 * 20);
  }
  for (const auto& socket : sockets) EXPECT_GT(socket->got, 0u);
}

TEST_F(SendTurnsTest, ASmallOneDoesNotWaitForLargeOnes) {
  add(100, 1000 * kMiB);
  for (int turn = 0; turn < 5; ++turn) loop.run_turn(false);
  add(1, 100'000);
  for (int turn = 0; turn < 3; ++turn) loop.run_turn(false);
  EXPECT_EQ(sockets.back()->got, 100'000u);
  add(1, 1000);
  EXPECT_EQ(sockets.back()->got, 1000u) << "at once";
}

TEST_F(SendTurnsTest, FewGetAllThatTheyMay) {
  add(4, 1000 * kMiB);
  for (int turn = 0; turn < 3; ++turn) loop.run_turn(false);
  for (const auto& socket : sockets) EXPECT_EQ(socket->got, 3 * kMost);
}

// Each iteration lasts `step_ns`, because the loop reads the clock at its start and its end.
struct SteppingIo final : test::TestIo {
  uint64_t now_ns() override { return now += step_ns; }
  uint64_t now = 1, step_ns = 0;
};

TEST(SendBudget, ShrinksBesideSmallResponsesUnlessOtherWorkTakesLong) {
  SteppingIo io;
  Loop loop(io);
  SendTurns turns(loop);
  auto next_share = [&] {
    loop.run_turn(false);
    return turns.share(kMost, 100 * kMiB, SendCost::kPlain);
  };
  turns.note_small_response();
  EXPECT_EQ(next_share(), SendTurns::kSharedTurnBytes);
  io.step_ns = 200'000;
  EXPECT_EQ(next_share(), SendTurns::kSharedTurnBytes) << "the shard may only have lost its core";
  EXPECT_EQ(next_share(), io.step_ns * SendTurns::kBytesPerOtherNs);
  turns.note_bulk_time(io.step_ns);
  EXPECT_EQ(next_share(), SendTurns::kSharedTurnBytes);
  io.step_ns = 0;
  io.now += SendTurns::kSharedForNs;
  EXPECT_EQ(next_share(), kMost);
}

TEST_F(SendTurnsTest, WhoLeavesTheLineGetsNothing) {
  add(10, 1000 * kMiB);
  Socket& last = *sockets.back();
  size_t before = last.got;
  turns.leave(last.turn);
  turns.leave(last.turn);
  for (int turn = 0; turn < 5; ++turn) loop.run_turn(false);
  EXPECT_EQ(last.got, before);
}

}  // namespace
}  // namespace pelton::send_turns_test
