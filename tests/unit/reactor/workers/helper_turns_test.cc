#include "reactor/workers/helper_turns.h"

#include <deque>

#include <gtest/gtest.h>

namespace pelton::helper_turns_test {
namespace {

constexpr uint64_t kDear = 600'000'000, kCheap = 1'000'000;

struct Job : HelperPlace {
  int name = 0;
};

struct HelperTurnsTest : testing::Test {
  ~HelperTurnsTest() override { turns.clear(); }

  void add(int name, const HelperTurn& turn) {
    jobs.emplace_back().name = name;
    turns.add(jobs.back(), turn);
  }
  // The name of the one whose turn it is; -1: nobody's.
  int take() { return name_of(turns.take([](const HelperPlace&) { return true; })); }
  int take_short() { return name_of(turns.take_short([](const HelperPlace&) { return true; })); }
  static int name_of(HelperPlace* place) { return place == nullptr ? -1 : static_cast<Job*>(place)->name; }

  std::deque<Job> jobs;
  HelperTurns turns;
};

TEST_F(HelperTurnsTest, ACheapJobGoesBeforeDearOnesOfManyConnections) {
  constexpr uint64_t kAttacker = 16;
  for (int round = 0; round < 3; ++round)
    for (uint64_t client = 1; client <= kAttacker; ++client) add(0, {client, 1, kDear});
  EXPECT_EQ(take(), 0);
  add(1, {100, 2, kCheap});
  add(2, {101, 1, kCheap});  // from the same address
  EXPECT_EQ(take(), 1);
  EXPECT_EQ(take(), 2);
}

TEST_F(HelperTurnsTest, TheConnectionsOfAnAddressShareItsTurns) {
  for (int round = 0; round < 10; ++round)
    for (uint64_t client = 1; client <= 10; ++client) add(0, {client, 1, kDear});
  for (int round = 0; round < 10; ++round) add(1, {100, 2, kDear});
  int of_others = 0;
  for (int left = 10; left > 0; of_others += 1) left -= take();
  of_others -= 10;
  EXPECT_GE(of_others, 5);
  EXPECT_LE(of_others, 20) << "with a turn for each connection it would be 100";
}

TEST_F(HelperTurnsTest, ADearJobIsNotPassedForEver) {
  add(0, {1, 1, kDear});
  int passed = 0;
  add(1, {2, 2, kCheap});
  for (; take() != 0; ++passed) add(1, {2, 2, kCheap});
  EXPECT_LE(passed, static_cast<int>(kDear / kCheap));
}

TEST_F(HelperTurnsTest, JobsOfOneClientKeepTheirOrder) {
  add(0, {1, 1, kDear});
  add(1, {1, 1, kCheap});
  EXPECT_EQ(take_short(), -1) << "behind a dear one";
  EXPECT_EQ(take(), 0);
  EXPECT_EQ(take_short(), 1);
  EXPECT_EQ(take(), -1);
}

}  // namespace
}  // namespace pelton::helper_turns_test
