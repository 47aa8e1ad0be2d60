// The rules of share delivery one by one, and the situations in which Apache Kafka has had faults.

#include "broker/data/share/delivery_window.h"

#include <gtest/gtest.h>

#include <array>
#include <optional>
#include <utility>
#include <vector>

namespace pelton::broker::share::delivery_window_test {
namespace {

using proto::ErrorCode;
using enum AcknowledgeType;
using enum DeliveryState;
using Acquired = std::vector<AcquiredRange>;
using Batches = std::vector<StateBatch>;

constexpr LockOwner kAlice = 1;
constexpr LockOwner kBob = 2;
constexpr uint64_t kLockNs = 1'000;

// The log has 100 batches of 10 records.
class DeliveryWindowTest : public ::testing::Test {
 protected:
  DeliveryWindowTest() {
    for (int64_t first = 0; first < 1'000; first += 10) log_.push_back({first, first + 9, false});
    load(0, {});
  }

  void load(int64_t start, Batches stored) { window_.emplace(start, std::move(stored), rules_, counters_); }
  Acquired acquire(LockOwner owner, int64_t max_records, bool record_limit = false, int32_t batch_size = 500) {
    Acquired acquired;
    window_->set_rules(rules_);
    window_->acquire(log_, {owner, max_records, batch_size, record_limit, now_ns_ + kLockNs}, acquired);
    return acquired;
  }
  ErrorCode acknowledge(LockOwner owner, int64_t first, int64_t last, AcknowledgeType type) {
    const std::array types{static_cast<int8_t>(type)};
    return window_->acknowledge(owner, std::array{Acknowledgement{first, last, types}}, now_ns_ + kLockNs);
  }
  [[nodiscard]] Batches changes(uint64_t version = 0) const { return window_->changes_after(version).batches; }

  DeliveryRules rules_{.max_record_locks = 100};
  ShareCounters counters_;
  std::vector<LogBatch> log_;
  std::optional<DeliveryWindow> window_;
  uint64_t now_ns_ = 0;
};

TEST_F(DeliveryWindowTest, MaxRecordsIsSoftUnlessInRecordLimitMode) {
  EXPECT_EQ(acquire(kAlice, 15), (Acquired{{0, 19, 1}}));
  EXPECT_EQ(acquire(kBob, 15, true), (Acquired{{20, 34, 1}}));
  EXPECT_EQ(acquire(kAlice, 1), (Acquired{{35, 39, 1}}));
}

TEST_F(DeliveryWindowTest, BatchSizeSplitsRangesAtBatchBoundaries) {
  EXPECT_EQ(acquire(kAlice, 50, false, 15), (Acquired{{0, 19, 1}, {20, 39, 1}, {40, 49, 1}}));
}

TEST_F(DeliveryWindowTest, OneUnfinishedRecordKeepsTheWindowFull) {
  EXPECT_EQ(acquire(kAlice, 500), (Acquired{{0, 99, 1}}));
  ASSERT_EQ(acknowledge(kAlice, 1, 99, kAccept), ErrorCode::kNone);
  EXPECT_EQ(window_->next_offset(), std::nullopt);
  EXPECT_EQ(window_->changes_after(0).delivery_complete_count, 99);
  ASSERT_EQ(acknowledge(kAlice, 0, 0, kRelease), ErrorCode::kNone);
  EXPECT_EQ(acquire(kBob, 500), (Acquired{{0, 0, 2}}));
  ASSERT_EQ(acknowledge(kBob, 0, 0, kAccept), ErrorCode::kNone);
  EXPECT_EQ(window_->next_offset(), 100);
}

TEST_F(DeliveryWindowTest, AHugeBatchIsDeliveredInParts) {
  constexpr int64_t kMax = DeliveryWindow::kMaxAcquired;
  log_ = {{0, INT32_MAX, false}};
  EXPECT_EQ(acquire(kAlice, INT32_MAX), (Acquired{{0, kMax - 1, 1}}));
  EXPECT_EQ(acquire(kBob, INT32_MAX), Acquired{});
  ASSERT_EQ(acknowledge(kAlice, 0, kMax - 1, kAccept), ErrorCode::kNone);
  EXPECT_EQ(acquire(kBob, 1), (Acquired{{kMax, 2 * kMax - 1, 1}}));
}

TEST_F(DeliveryWindowTest, AWrongAcknowledgementChangesNothing) {
  EXPECT_EQ(acknowledge(kAlice, 0, 0, kAccept), ErrorCode::kInvalidRecordState);
  acquire(kAlice, 10);
  acquire(kBob, 10);
  EXPECT_EQ(acknowledge(kAlice, 0, 10, kAccept), ErrorCode::kInvalidRecordState);
  EXPECT_EQ(acknowledge(kBob, 10, INT64_MAX, kAccept), ErrorCode::kInvalidRequest);
  window_->set_rules({.allow_renew = false});
  EXPECT_EQ(acknowledge(kAlice, 0, 9, kRenew), ErrorCode::kInvalidRecordState);
  EXPECT_EQ(window_->version(), 0U);
}

TEST(Acknowledgements, MalformedRangesAndTypesAreRejected) {
  auto valid = [](int64_t first, int64_t last, const std::vector<int8_t>& types, bool may_renew = false) {
    return is_well_formed(std::array{Acknowledgement{first, last, types}}, may_renew);
  };
  EXPECT_TRUE(valid(0, INT64_MAX, {1}));
  EXPECT_TRUE(valid(5, 6, {0, 4}, true));
  EXPECT_FALSE(valid(5, 6, {0, 4}));
  EXPECT_FALSE(valid(6, 5, {1}));
  EXPECT_FALSE(valid(INT64_MIN, INT64_MAX, {1, 1}));
  EXPECT_FALSE(valid(0, 2, {1, 1}));
  EXPECT_FALSE(valid(0, 0, {}));
  EXPECT_FALSE(valid(0, 0, {-1}));
  const std::array<int8_t, 1> accept{1};
  EXPECT_FALSE(is_well_formed(std::array{Acknowledgement{0, 5, accept}, Acknowledgement{5, 6, accept}}, false));
}

TEST_F(DeliveryWindowTest, ArchivingWaitsForItsWriteAndResumesAfterALoad) {
  rules_.dead_letters = true;
  acquire(kAlice, 10);
  ASSERT_EQ(acknowledge(kAlice, 0, 9, kReject), ErrorCode::kNone);
  EXPECT_TRUE(window_->archiving(0, 10).empty());
  EXPECT_EQ(window_->archiving(window_->version(), 10).size(), 1U);
  load(window_->start_offset(), changes());
  const auto resumed = window_->archiving(0, 10);
  ASSERT_EQ(resumed.size(), 1U);
  EXPECT_EQ(resumed[0].range, (StateBatch{0, 9, kArchiving, 1}));
  EXPECT_TRUE(resumed[0].rejected);
  window_->finish_archiving(0, 9);
  EXPECT_EQ(window_->start_offset(), 10);
}

TEST_F(DeliveryWindowTest, Kafka17541LateDeliveriesShrinkAndTheLastIsAlone) {
  log_.resize(10);
  int16_t count = 0;
  for (const int64_t size : {100, 100, 100, 50, 1}) {
    ASSERT_EQ(acquire(kAlice, 500), (Acquired{{0, size - 1, ++count}}));
    ASSERT_EQ(acknowledge(kAlice, 0, size - 1, kRelease), ErrorCode::kNone);
  }
  EXPECT_EQ(counters_.records_archived, 1U);
  EXPECT_EQ(acquire(kAlice, 500), (Acquired{{1, 1, 5}}));
}

TEST_F(DeliveryWindowTest, Kafka19972ClosingKeepsTheCountButAnUnsentResponseDoesNot) {
  acquire(kAlice, 10);
  window_->release_all(kAlice);
  ASSERT_EQ(acquire(kBob, 10), (Acquired{{0, 9, 2}}));
  window_->undo(kBob, {0, 9, 2});
  EXPECT_EQ(acquire(kBob, 10), (Acquired{{0, 9, 2}}));
}

TEST_F(DeliveryWindowTest, Kafka18084AcquiringDuringAPendingWriteLeavesOneOwner) {
  acquire(kAlice, 10);
  ASSERT_EQ(acknowledge(kAlice, 0, 9, kRelease), ErrorCode::kNone);
  const Batches failed_write = changes();
  ASSERT_EQ(acquire(kBob, 10), (Acquired{{0, 9, 2}}));
  EXPECT_EQ(changes(), failed_write);
  EXPECT_EQ(acknowledge(kAlice, 0, 9, kAccept), ErrorCode::kInvalidRecordState);
  EXPECT_EQ(acknowledge(kBob, 0, 9, kAccept), ErrorCode::kNone);
}

TEST_F(DeliveryWindowTest, Kafka19476ExpiryAndTheLogStartDoNotOverwriteAPendingWrite) {
  acquire(kAlice, 30);
  ASSERT_EQ(acknowledge(kAlice, 10, 19, kAccept), ErrorCode::kNone);
  window_->expire(kLockNs);
  EXPECT_EQ(changes(), (Batches{{0, 9, kAvailable, 1}, {10, 19, kAcknowledged, 1}, {20, 29, kAvailable, 1}}));
  window_->skip_to(15);
  EXPECT_EQ(window_->start_offset(), 20);
  EXPECT_EQ(changes(), (Batches{{20, 29, kAvailable, 1}}));
}

TEST_F(DeliveryWindowTest, Kafka19954ALoadedStartInsideABatchCreatesNoOverlap) {
  load(13, {{10, 14, kAvailable, 1}, {17, 17, kAcknowledged, 1}});
  EXPECT_EQ(acquire(kAlice, 10), (Acquired{{13, 14, 2}, {15, 16, 1}, {18, 29, 1}}));
  EXPECT_EQ(acquire(kBob, 10), (Acquired{{30, 39, 1}}));
}

TEST_F(DeliveryWindowTest, Kafka17210LoadedStateWithoutAvailableRecordsDoesNotFillTheWindow) {
  load(0, {{0, 199, kAcknowledged, 1}});
  EXPECT_EQ(acquire(kAlice, 10), (Acquired{{200, 209, 1}}));
  load(0, {{5, 199, kAcknowledged, 1}});
  EXPECT_EQ(acquire(kAlice, 10), (Acquired{{0, 4, 1}}));
}

// A read may end long after it began. It holds no lock meanwhile, and what it found is checked again.
TEST_F(DeliveryWindowTest, Kafka19291ASlowReadAcquiresOnlyWhatIsStillAvailable) {
  ASSERT_EQ(window_->last_wanted(20), 19);
  EXPECT_EQ(acquire(kBob, 10), (Acquired{{0, 9, 1}}));
  log_.resize(2);
  EXPECT_EQ(acquire(kAlice, 20), (Acquired{{10, 19, 1}}));
}

TEST_F(DeliveryWindowTest, ABatchThatCompactionRemovedIsArchived) {
  acquire(kAlice, 30);
  window_->release_all(kAlice);
  log_.erase(log_.begin() + 1);
  EXPECT_EQ(acquire(kBob, 20), (Acquired{{0, 9, 2}, {20, 29, 2}}));
  ASSERT_EQ(acknowledge(kBob, 0, 9, kAccept), ErrorCode::kNone);
  EXPECT_EQ(window_->start_offset(), 20);
}

}  // namespace
}  // namespace pelton::broker::share::delivery_window_test
