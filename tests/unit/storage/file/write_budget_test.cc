#include "storage/file/write_budget.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace pelton::storage::write_budget_test {
namespace {

using enum WriteClass;

constexpr uint64_t kMs = 1'000'000;
constexpr uint64_t kMb = 1'000'000;

class WriteBudgetTest : public ::testing::Test {
 protected:
  void set(WriteClass kind, uint64_t from_bytes, uint64_t to_bytes) {
    budget.report(kind, from_bytes, to_bytes, 0, now_ns);
  }
  // A writer keeps the budget full, and each sync takes half of the bound.
  void saturate(uint64_t mb_per_s, uint64_t sync_ns = 0) {
    uint64_t unwritten = 0;
    for (int i = 0; i < 200; ++i) {
      const uint64_t full = budget.bound();
      set(kLive, unwritten, full);
      now_ns += sync_ns + (full / 2 * 1000 / mb_per_s);
      unwritten = full - (full / 2);
      budget.report(kLive, full, unwritten, full / 2, now_ns);
    }
    set(kLive, unwritten, 0);
  }
  [[nodiscard]] double bound_mb() const { return static_cast<double>(budget.bound()) / kMb; }

  WriteBudget budget;
  uint64_t now_ns = 1000 * kMs;
};

TEST_F(WriteBudgetTest, TheBoundFollowsTheSpeedInBothDirections) {
  saturate(125);
  EXPECT_NEAR(bound_mb(), 5, 0.1);
  saturate(2000);
  EXPECT_NEAR(bound_mb(), 80, 1);
  saturate(50);
  EXPECT_NEAR(bound_mb(), 2, 0.1);
  saturate(1);
  EXPECT_EQ(budget.bound(), budget.min_bound());
}

TEST_F(WriteBudgetTest, TheBoundLeavesEachLogEnoughForASyncIfThatIsPossible) {
  budget.report_logs(0, 40);
  saturate(100);
  EXPECT_NEAR(bound_mb(), 10.5, 0.1);
  budget.report_logs(40, 400);
  saturate(100);
  EXPECT_NEAR(bound_mb(), 25, 0.1);
  budget.report_logs(400, 1000);
  saturate(100);
  EXPECT_NEAR(bound_mb(), 4, 0.1);
}

TEST_F(WriteBudgetTest, ALightLoadSaysNothingOfTheSpeed) {
  const uint64_t bound = budget.bound();
  for (int i = 0; i < 100; ++i) {
    set(kLive, 0, 100'000);
    now_ns += 20 * kMs;
    budget.report(kLive, 100'000, 0, 100'000, now_ns);
  }
  EXPECT_EQ(budget.bound(), bound);
}

TEST_F(WriteBudgetTest, ADiskWithSlowSyncsGetsALongerHorizon) {
  budget.note_sync(20 * kMs, now_ns);
  EXPECT_EQ(budget.horizon_ns(), 200 * kMs);
  saturate(100, 20 * kMs);
  EXPECT_NEAR(bound_mb(), 16, 0.5) << "the writer keeps 0.8 of the speed";
}

TEST_F(WriteBudgetTest, ASyncBehindABacklogDoesNotLengthenTheHorizon) {
  set(kLive, 0, kMb);
  now_ns += 30 * kMs;
  budget.note_sync(20 * kMs, now_ns);
  budget.report(kLive, kMb, 0, kMb, now_ns);
  budget.note_sync(20 * kMs, now_ns + kMs);
  EXPECT_EQ(budget.horizon_ns(), WriteBudget::kMinHorizonNs);
}

TEST_F(WriteBudgetTest, OneBatchOfAnySizeIsAdmittedBelowTheBound) {
  EXPECT_TRUE(budget.has_room(kLive, 1000 * kMb));
  set(kLive, 0, budget.bound() - 1);
  EXPECT_TRUE(budget.has_room(kLive, 1000 * kMb));
  set(kLive, budget.bound() - 1, budget.bound());
  EXPECT_FALSE(budget.has_room(kLive, 1));
}

TEST_F(WriteBudgetTest, CopiesWaitFirstButKeepAShare) {
  const uint64_t bound = budget.bound();
  set(kCopy, 0, bound);
  EXPECT_FALSE(budget.has_room(kCopy, kMb));
  EXPECT_TRUE(budget.has_room(kLive, kMb));
  set(kLive, 0, bound);
  set(kCopy, bound, bound / 4);
  EXPECT_FALSE(budget.has_room(kCopy, kMb));
  set(kCopy, bound / 4, 0);
  EXPECT_TRUE(budget.has_room(kCopy, kMb));
  EXPECT_FALSE(budget.has_room(kLive, kMb));
}

TEST_F(WriteBudgetTest, AShardLeavesRoomForThoseThatHaveWaitedLonger) {
  const uint64_t first = budget.take_ticket(kLive, kMb);
  const uint64_t second = budget.take_ticket(kLive, kMb);
  set(kLive, 0, budget.bound() - kMb);
  EXPECT_TRUE(budget.has_room(kLive, kMb, first));
  EXPECT_FALSE(budget.has_room(kLive, kMb, second));
  EXPECT_FALSE(budget.has_room(kLive, kMb));
  budget.return_ticket(kLive, kMb);
  EXPECT_TRUE(budget.has_room(kLive, kMb, second));
  EXPECT_FALSE(budget.has_room(kLive, kMb));
}

TEST_F(WriteBudgetTest, OnlyTheBacklogAtTheLastWriteExplainsSilence) {
  const uint64_t bound = budget.bound();
  set(kLive, 0, bound);
  set(kLive, bound, 500 * kMb);
  EXPECT_NEAR(static_cast<double>(budget.drain_ns()), 80 * kMs, kMs);
  now_ns += 6000 * kMs;
  budget.report(kLive, 500 * kMb, (500 * kMb) - bound, bound, now_ns);
  EXPECT_GT(budget.drain_ns(), 5000 * kMs) << "the sync of that backlog may take long";
}

TEST_F(WriteBudgetTest, OneInstantSyncHardlyRaisesTheBound) {
  saturate(125);
  set(kLive, 0, 1000 * kMb);
  budget.report(kLive, 1000 * kMb, 0, 1000 * kMb, now_ns);
  EXPECT_LT(bound_mb(), 7);
}

TEST_F(WriteBudgetTest, TheReserveIsAQuarterOfTheSpeed) {
  saturate(100);
  uint64_t taken = 0;
  for (int ms = 0; ms < 1000; ++ms) {
    now_ns += kMs;
    while (budget.take_reserve(1000, now_ns)) taken += 1000;
  }
  EXPECT_NEAR(static_cast<double>(taken) / kMb, 26, 1);
}

}  // namespace
}  // namespace pelton::storage::write_budget_test
