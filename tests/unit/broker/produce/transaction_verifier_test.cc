// The admission of transactional batches, and the durability of markers.
#include "storage/log/core/active_producers.h"
#include "tests/unit/broker/produce/transaction_fixture.h"

namespace pelton::broker {
namespace {

using proto::ErrorCode;
using TransactionVerifierTest = test::TransactionFixture;

TEST_F(TransactionVerifierTest, OnlyTheFirstBatchIsVerified) {
  send({});
  coordinator::AddPartition call = respond(ErrorCode::kNone);
  EXPECT_EQ(call.transactional_id, "id");
  EXPECT_EQ(call.producer_id, 7);
  EXPECT_EQ(call.partition, (coordinator::TransactionPartition{"t", 0}));
  EXPECT_TRUE(call.verify_only);
  EXPECT_EQ(result(), ErrorCode::kNone);
  send({.sequence = 1});
  EXPECT_EQ(result(), ErrorCode::kNone);
  EXPECT_TRUE(channel_.adds.empty());
}

TEST_F(TransactionVerifierTest, Version12AddsThePartitionAndRetriesWhileTheLastTransactionEnds) {
  send({.version = 12});
  EXPECT_FALSE(respond(ErrorCode::kConcurrentTransactions).verify_only);
  respond(ErrorCode::kNone);
  EXPECT_EQ(result(), ErrorCode::kNone);
}

TEST_F(TransactionVerifierTest, ErrorsAreTranslatedByVersion) {
  EXPECT_EQ(produce({.version = 10}, ErrorCode::kTransactionAbortable), ErrorCode::kInvalidTxnState);
  EXPECT_EQ(produce({.version = 11}, ErrorCode::kTransactionAbortable), ErrorCode::kTransactionAbortable);
  EXPECT_EQ(produce({}, ErrorCode::kProducerFenced), ErrorCode::kInvalidProducerEpoch);
  EXPECT_EQ(produce({}, ErrorCode::kInvalidProducerIdMapping), ErrorCode::kInvalidProducerIdMapping);
  for (ErrorCode error : {ErrorCode::kConcurrentTransactions, ErrorCode::kNotCoordinator,
                          ErrorCode::kCoordinatorNotAvailable, ErrorCode::kCoordinatorLoadInProgress}) {
    EXPECT_EQ(produce({}, error), ErrorCode::kNotEnoughReplicas);
  }
  EXPECT_EQ(log().next_offset(), 0);
}

TEST_F(TransactionVerifierTest, PipelinedBatchesKeepTheirOrderAndOtherProducersDoNotWait) {
  send({.sequence = 0});
  send({.sequence = 1});
  send({.producer = 8});
  ASSERT_EQ(channel_.adds.size(), 2U);
  std::swap(channel_.adds[0], channel_.adds[1]);
  EXPECT_EQ(respond(ErrorCode::kNone).producer_id, 8);
  EXPECT_EQ(log().next_offset(), 1);
  respond(ErrorCode::kNone);
  EXPECT_EQ(log().producers().find(7)->transaction_first_offset, 1);
  EXPECT_EQ(log().producers().find(7)->last_sequence, 1);
  EXPECT_EQ(log().next_offset(), 3);
}

TEST_F(TransactionVerifierTest, ABatchCannotOvertakeARejectedFirstBatch) {
  EXPECT_EQ(produce({.sequence = 3}, ErrorCode::kCoordinatorLoadInProgress), ErrorCode::kNotEnoughReplicas);
  EXPECT_EQ(produce({.sequence = 4}), ErrorCode::kOutOfOrderSequenceNumber);
  EXPECT_EQ(produce({.sequence = 3}), ErrorCode::kNone);
}

TEST_F(TransactionVerifierTest, Version12StartsAtSequenceZero) {
  EXPECT_EQ(produce({.sequence = 1, .version = 12}), ErrorCode::kOutOfOrderSequenceNumber);
  EXPECT_EQ(produce({.version = 12}), ErrorCode::kNone);
}

TEST_F(TransactionVerifierTest, AMarkerVoidsTheVerification) {
  send({});
  ASSERT_EQ(write_marker({.producer_id = 7, .producer_epoch = 0, .coordinator_epoch = 0}), ErrorCode::kNone);
  respond(ErrorCode::kNone);
  ASSERT_EQ(log().next_offset(), 1) << "the stale confirmation must not admit the batch";
  // After the retry period the batch is rejected without a second query.
  if (!channel_.adds.empty()) respond(ErrorCode::kConcurrentTransactions);
  EXPECT_EQ(result(), ErrorCode::kNotEnoughReplicas);
  EXPECT_EQ(log().next_offset(), 1);
}

TEST_F(TransactionVerifierTest, TheMarkerOfThePreviousEpochDoesNotVoidIt) {
  ASSERT_EQ(produce({.version = 12}), ErrorCode::kNone);
  send({.epoch = 1, .version = 12});
  ASSERT_EQ(write_marker({7, 1, 0, 2, true}), ErrorCode::kNone);
  respond(ErrorCode::kNone);
  EXPECT_EQ(result(), ErrorCode::kNone);
  EXPECT_TRUE(aborted().empty());
  send({.epoch = 0, .sequence = 1, .version = 12});
  EXPECT_EQ(result(), ErrorCode::kInvalidProducerEpoch);
}

TEST_F(TransactionVerifierTest, AHangingTransactionDoesNotJoinThatOfALaterEpoch) {
  ASSERT_EQ(produce({}), ErrorCode::kNone);
  ASSERT_EQ(produce({.epoch = 1}), ErrorCode::kNone);
  EXPECT_EQ(aborted(), std::vector<int64_t>{0});
  EXPECT_EQ(log().producers().find(7)->transaction_first_offset, 2);
}

TEST_F(TransactionVerifierTest, AbortMarkersAreSyncedOnAPageCacheTopic) {
  ASSERT_EQ(produce({}), ErrorCode::kNone);
  ASSERT_EQ(write_marker({7, 0, 0, 0, true}), ErrorCode::kNone);
  EXPECT_LT(log().synced_end().offset, 2);
  ASSERT_EQ(produce({.sequence = 1}), ErrorCode::kNone);
  ASSERT_EQ(write_marker({7, 0, 0, 0, false}), ErrorCode::kNone);
  EXPECT_EQ(log().synced_end().offset, 4);
}

TEST_F(TransactionVerifierTest, Acks1WaitsForTheCommit) {
  broker_.create_topic("synced");
  send({.acks = 1}, "synced");
  respond(ErrorCode::kNone);
  EXPECT_EQ(shard().produce_watches, 1U);
  EXPECT_EQ(result(), ErrorCode::kNone);
  EXPECT_EQ(broker_.partition("synced").log().synced_end().offset, 1);
}

TEST_F(TransactionVerifierTest, TheLastEpochCanEndItsOwnTransaction) {
  ASSERT_EQ(produce({.epoch = INT16_MAX}), ErrorCode::kNone);
  EXPECT_EQ(write_marker({7, INT16_MAX, 0, 2, true}), ErrorCode::kNone);
}

}  // namespace
}  // namespace pelton::broker
