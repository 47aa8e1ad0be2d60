#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

#include "broker/replica/remote/remote_quota.h"
#include "broker/replica/tiering/deletion_rules.h"
#include "broker/replica/tiering/remote_chain.h"
#include "reactor/core/work_budget.h"
#include "tests/support/test_io.h"

namespace pelton::broker::remote_retention_test {
namespace {

using storage::RemoteSegment;
using storage::RemoteState;

class RemoteRetention : public testing::Test {
 protected:
  // Each offset has 10 bytes, and the timestamp is the exclusive end.
  RemoteSegment add(int64_t start, int64_t end, int32_t epoch = 0, RemoteState state = RemoteState::kCopyFinished) {
    RemoteSegment segment;
    segment.id = Uuid::from_random(1, ++added_ << 16);
    segment.start_offset = start;
    segment.end_offset = end - 1;
    segment.max_timestamp_ms = end;
    segment.size_bytes = static_cast<uint32_t>(10 * (end - start));
    segment.epochs.push_back({epoch, start});
    EXPECT_TRUE(segments_.apply(segment));
    segment.state = state;
    segments_.apply(segment);
    return segment;
  }
  [[nodiscard]] DeletionRules rules(int64_t start) const { return {segments_, history_, history_.back().epoch, start}; }
  bool extend(int64_t log_start, int64_t local_start) {
    WorkBudget budget(io_, /*ends_at_random=*/false);
    WorkStep step(budget);
    return chain_.extend(segments_, history_, log_start, local_start, step);
  }

  pelton::test::TestIo io_;
  storage::RemoteSegments segments_;
  std::vector<storage::LeaderEpochEntry> history_{{0, 0}};
  RemoteChain chain_;
  uint64_t added_ = 0;
};

TEST_F(RemoteRetention, SizeCountsEveryOffsetOnce) {
  history_.push_back({2, 20});
  add(0, 10);
  add(0, 10);
  add(5, 25);
  add(20, 30, 1);
  add(20, 30, 2);
  add(30, 40, 2, RemoteState::kCopyStarted);
  ASSERT_TRUE(extend(0, 30));
  EXPECT_EQ(chain_.bytes(), 300u);
  EXPECT_EQ(chain_.expired_end(-1, 251, 50, 99), 0);
  EXPECT_EQ(chain_.expired_end(-1, 250, 50, 99), 10);
  EXPECT_EQ(chain_.expired_end(-1, 150, 50, 99), 20);
  EXPECT_EQ(chain_.expired_end(-1, 0, 50, 29), 20);
  ASSERT_TRUE(extend(20, 30));
  EXPECT_EQ(chain_.bytes(), 100u);
}

TEST_F(RemoteRetention, AHoleExpiresOnlyWithALaterSegment) {
  add(0, 10);
  add(20, 30);
  ASSERT_TRUE(extend(0, 40));
  EXPECT_TRUE(chain_.first_hole() == (storage::OffsetRange{10, 20}));
  EXPECT_EQ(chain_.expired_end(30, -1, 0, 99), 10);
  EXPECT_EQ(chain_.expired_end(99, 0, 0, 99), 30);
}

TEST_F(RemoteRetention, TheNextHoleIsFirstOnceTheLogStartHasPassedOne) {
  add(10, 20);
  add(30, 40);
  ASSERT_TRUE(extend(0, 40));
  ASSERT_TRUE(extend(10, 40));
  EXPECT_TRUE(chain_.first_hole() == (storage::OffsetRange{20, 30}));
}

TEST_F(RemoteRetention, RecordsThatAreOnlyLocalEndTheChain) {
  add(0, 10);
  add(20, 30);
  ASSERT_TRUE(extend(0, 10));
  EXPECT_FALSE(chain_.first_hole());
  EXPECT_EQ(chain_.expired_end(99, 0, 0, 99), 10);
}

TEST_F(RemoteRetention, TheChainGrowsInBoundedSteps) {
  constexpr int64_t kSegments = WorkBudget::kMaxUnits + 100;
  for (int64_t offset = 0; offset < kSegments; ++offset) add(offset, offset + 1);
  EXPECT_FALSE(extend(0, kSegments));
  while (!extend(0, kSegments)) continue;
  EXPECT_EQ(chain_.bytes(), uint64_t{10 * kSegments});
}

TEST_F(RemoteRetention, AFinishedSegmentGoesOnlyBelowTheConfirmedStart) {
  add(0, 20);
  const RemoteSegment inner = add(5, 10);
  EXPECT_EQ(rules(9).first_finished(), nullptr);
  EXPECT_EQ(rules(10).first_finished(), segments_.find(inner.id));
}

TEST_F(RemoteRetention, AnUnfinishedCopyGoesOnlyWhenOthersHaveAllItsRecords) {
  const RemoteSegment unfinished = add(0, 20, 0, RemoteState::kCopyStarted);
  add(0, 19);
  EXPECT_FALSE(rules(0).allow(unfinished));
  add(19, 30);
  EXPECT_TRUE(rules(0).allow(unfinished));
}

TEST_F(RemoteRetention, ACopyThatEndsInAnotherHistoryDoesNotReplaceAnUnfinishedOne) {
  add(0, 30);
  history_.push_back({1, 10});
  const RemoteSegment unfinished = add(0, 10, 0, RemoteState::kCopyStarted);
  EXPECT_FALSE(rules(0).allow(unfinished));
  add(0, 10);
  EXPECT_TRUE(rules(0).allow(unfinished));
}

TEST_F(RemoteRetention, ADeposedLeaderKeepsTheSegmentsOfLaterEpochs) {
  DeletionRules disabled = rules(100);
  disabled.everything = true;
  EXPECT_FALSE(disabled.allow(add(0, 10, 1)));
  EXPECT_TRUE(disabled.allow(add(200, 210)));
}

TEST_F(RemoteRetention, AnotherHistoryStaysUntilTheLogStartsAfterIt) {
  const RemoteSegment cut = add(10, 50);
  history_.push_back({1, 15});
  EXPECT_FALSE(rules(12).allow(cut));
  history_.erase(history_.begin());
  EXPECT_FALSE(rules(12).allow(cut));
  EXPECT_TRUE(rules(15).allow(cut));
}

TEST_F(RemoteRetention, TheElectionOfAnEmptyReplicaDeletesNothing) {
  const RemoteSegment lost = add(10, 50);
  history_ = {{1, 0}};
  EXPECT_FALSE(rules(0).allow(lost));
  EXPECT_TRUE(rules(5).allow(lost));
}

TEST(RemoteQuotaTest, ALargeTransferIsPaidInFullAtTheCurrentRate) {
  constexpr uint64_t kSecond = 1'000'000'000;
  RemoteQuota quota;
  EXPECT_EQ(quota.delay_ns(10, 0), 0u);
  quota.record(1000, 10, 0);
  EXPECT_EQ(quota.delay_ns(10, 50 * kSecond), kSecond);
  EXPECT_EQ(quota.delay_ns(1000, 50 * kSecond), kSecond / 2);
  quota.record(1500, 1000, 99 * kSecond);
  EXPECT_EQ(quota.delay_ns(1000, 99 * kSecond), kSecond / 2);
}

}  // namespace
}  // namespace pelton::broker::remote_retention_test
