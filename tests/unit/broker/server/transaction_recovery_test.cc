// The transactions that are open in a log at startup.
#include "broker/server/main/transaction_recovery.h"

#include "storage/log/core/active_producers.h"
#include "tests/unit/broker/produce/transaction_fixture.h"

namespace pelton::broker {
namespace {

using coordinator::TransactionStatus;
using proto::ErrorCode;
using TransactionPhase = TransactionStatus::Phase;

TEST(TransactionFateTest, OnlyAnEpochOfVersion2ProvesACommit) {
  auto fate = [](TransactionPhase phase, int16_t epoch, int16_t version, int32_t partition = 0) {
    TransactionStatus status{.producer_id = 7, .producer_epoch = epoch, .phase = phase, .transaction_version = version};
    status.partitions = {{"t", partition}};
    return fate_of_transaction({"t", 0}, 5, &status);
  };
  EXPECT_EQ(fate_of_transaction({"t", 0}, 5, nullptr), TransactionFate::kAbort);
  EXPECT_EQ(fate(TransactionPhase::kOngoing, 5, 2), TransactionFate::kCoordinated);
  EXPECT_EQ(fate(TransactionPhase::kOngoing, 6, 2), TransactionFate::kAbort);
  EXPECT_EQ(fate(TransactionPhase::kOngoing, 5, 0, 1), TransactionFate::kAbort);
  EXPECT_EQ(fate(TransactionPhase::kEnding, 6, 2), TransactionFate::kCoordinated);
  EXPECT_EQ(fate(TransactionPhase::kEnding, 6, 2, 1), TransactionFate::kAbort);
  EXPECT_EQ(fate(TransactionPhase::kCommitted, 6, 2), TransactionFate::kCommit);
  EXPECT_EQ(fate(TransactionPhase::kCommitted, 7, 2), TransactionFate::kAbort);
  EXPECT_EQ(fate(TransactionPhase::kCommitted, 6, 0), TransactionFate::kAbort);
  EXPECT_EQ(fate(TransactionPhase::kCommitted, 5, 0), TransactionFate::kAbort);
  EXPECT_EQ(fate(TransactionPhase::kAborted, 6, 2), TransactionFate::kAbort);
  EXPECT_EQ(fate(TransactionPhase::kIdle, 5, 2), TransactionFate::kAbort);
}

class TransactionRecoveryTest : public test::TransactionFixture {
 protected:
  // Restarts the broker with one open transaction of producer 7.
  void SetUp() override {
    TransactionFixture::SetUp();
    ASSERT_EQ(produce({}), ErrorCode::kNone);
    broker_.crash();
    start();
    await([&] { return !channel_.queries.empty(); });
  }

  void report(ErrorCode error, std::vector<TransactionStatus> found = {}) {
    await([&] { return !channel_.queries.empty(); });
    auto [producer_ids, done] = std::move(channel_.queries.front());
    channel_.queries.pop_front();
    EXPECT_EQ(producer_ids, std::vector<int64_t>{7});
    done(error, std::move(found));
  }

  void await_marker() {
    await([&] { return broker_.partition("t").last_stable().offset > 0; });
  }
};

TEST_F(TransactionRecoveryTest, WaitsForTheCoordinatorsAndAbortsAnUnknownProducer) {
  report(ErrorCode::kCoordinatorLoadInProgress);
  await([&] { return !channel_.queries.empty(); });
  EXPECT_EQ(log().next_offset(), 1);
  report(ErrorCode::kNone);
  await_marker();
  EXPECT_EQ(aborted(), std::vector<int64_t>{0});
}

TEST_F(TransactionRecoveryTest, RestoresALostCommitMarker) {
  report(ErrorCode::kNone,
         {{.producer_id = 7, .producer_epoch = 1, .phase = TransactionPhase::kCommitted, .transaction_version = 2}});
  await_marker();
  EXPECT_TRUE(aborted().empty());
  EXPECT_EQ(log().producers().find(7)->epoch, 1);
}

TEST_F(TransactionRecoveryTest, ABatchDuringTheQueryPreventsTheMarker) {
  send({.sequence = 1});
  ASSERT_EQ(result(), ErrorCode::kNone);
  report(ErrorCode::kNone, {{.producer_id = 7, .producer_epoch = 0, .phase = TransactionPhase::kIdle}});
  report(ErrorCode::kNone,
         {{.producer_id = 7, .producer_epoch = 0, .phase = TransactionPhase::kOngoing, .partitions = {{"t", 0}}}});
  send({.sequence = 2});
  EXPECT_EQ(result(), ErrorCode::kNone);
  EXPECT_EQ(log().next_offset(), 3);
  EXPECT_EQ(log().producers().find(7)->transaction_first_offset, 0);
}

}  // namespace
}  // namespace pelton::broker
