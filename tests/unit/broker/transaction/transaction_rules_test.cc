// The protocol rules of the transaction coordinator: epochs, fencing, retries and the stored records.
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "tests/unit/broker/transaction/transaction_fixture.h"

namespace pelton::broker::transaction::rules_test {
namespace {

using enum TransactionState;
using TransactionRules = TransactionFixture;

TEST_F(TransactionRules, InitBumpsTheEpochAndRecognizesItsRetry) {
  EXPECT_EQ(init(), (Producer{1'000, 0}));
  EXPECT_EQ(init(), (Producer{1'000, 1}));
  EXPECT_EQ(run(InitCall{kTimeoutMs, Producer{1'000, 0}}).error, ErrorCode::kProducerFenced);
  for (int attempt = 0; attempt < 2; ++attempt)
    EXPECT_EQ(run(InitCall{kTimeoutMs, Producer{1'000, 1}}).producer, (Producer{1'000, 2}));
  EXPECT_EQ(run(InitCall{kTimeoutMs, Producer{7, 2}}).error, ErrorCode::kProducerFenced);
}

TEST_F(TransactionRules, InitAbortsAnOngoingTransactionWithAHigherEpoch) {
  for (int version : {0, 1, 2}) {
    level = static_cast<int16_t>(version);
    Producer old = open();
    auto fencing = begin(InitCall{kTimeoutMs});
    commit();
    EXPECT_EQ(fencing->error, ErrorCode::kConcurrentTransactions);
    ASSERT_EQ(remote.markers.size(), 1u);
    EXPECT_FALSE(remote.markers[0].marker.commit);
    EXPECT_EQ(remote.markers[0].marker.producer_epoch, old.epoch + 1);
    EXPECT_EQ(run(InitCall{kTimeoutMs}).producer.epoch, old.epoch + 2);
    EXPECT_EQ(run(EndCall{old, level, true}).error, ErrorCode::kProducerFenced);
    EXPECT_EQ(run(AddCall{old, level, {{"t", 0}}}).error, ErrorCode::kProducerFenced);
  }
}

TEST_F(TransactionRules, AFencedProducerCannotAbortItsSuccessorsTransaction) {
  Producer old = init();
  open();
  EXPECT_EQ(run(InitCall{kTimeoutMs, old}).error, ErrorCode::kProducerFenced);
  EXPECT_EQ(state().state, kOngoing);
}

TEST_F(TransactionRules, AProducerThatAbortsWithInitIsNotFenced) {
  for (int version : {1, 2}) {
    level = static_cast<int16_t>(version);
    Producer own = open();
    EXPECT_EQ(run(InitCall{kTimeoutMs, own}).error, ErrorCode::kConcurrentTransactions);
    auto retried = run(InitCall{kTimeoutMs, own});
    EXPECT_EQ(retried.error, ErrorCode::kNone);
    EXPECT_GT(retried.producer.epoch, own.epoch);
  }
}

TEST_F(TransactionRules, InitReplacesAnExhaustedProducerId) {
  Producer last{5, kLastClientEpoch};
  restore({.producer = last});
  for (int attempt = 0; attempt < 3; ++attempt)
    EXPECT_EQ(run(InitCall{kTimeoutMs, last}).producer, (Producer{1'000, 0}));
}

TEST_F(TransactionRules, FencingAnExhaustedEpochEndsWithANewProducerId) {
  for (int version : {1, 2}) {
    level = static_cast<int16_t>(version);
    int64_t unused_id = remote.next_id;
    restore({.producer = {5, kLastClientEpoch}, .state = kOngoing, .partitions = {{"t", 0}}});
    EXPECT_EQ(run(InitCall{kTimeoutMs}).error, ErrorCode::kConcurrentTransactions);
    EXPECT_EQ(init().id, unused_id);
    EXPECT_EQ(run(EndCall{{5, kLastClientEpoch}, level, true}).error, ErrorCode::kInvalidProducerIdMapping);
  }
}

TEST_F(TransactionRules, EndTxnFollowsTheRetryTableOfEachProtocol) {
  constexpr ErrorCode kOk = ErrorCode::kNone, kInvalid = ErrorCode::kInvalidTxnState;
  constexpr ErrorCode kFenced = ErrorCode::kProducerFenced;
  struct Row {
    int16_t version;
    TransactionState state;
    int16_t epoch;  // The stored epoch is 5.
    ErrorCode abort, commit;
    int16_t next_epoch;
  };
  for (Row row : std::vector<Row>{{0, kEmpty, 5, kInvalid, kInvalid, 5},
                                  {0, kOngoing, 5, kOk, kOk, 5},
                                  {0, kCompleteCommit, 5, kInvalid, kOk, 5},
                                  {0, kCompleteAbort, 5, kOk, kInvalid, 5},
                                  {0, kCompleteCommit, 4, kFenced, kFenced, 5},
                                  {2, kEmpty, 5, kOk, kInvalid, 6},
                                  {2, kEmpty, 4, kFenced, kFenced, 5},
                                  {2, kOngoing, 5, kOk, kOk, 6},
                                  {2, kOngoing, 4, kFenced, kFenced, 5},
                                  {2, kOngoing, 6, kFenced, kFenced, 5},
                                  {2, kCompleteCommit, 5, kOk, kInvalid, 6},
                                  {2, kCompleteCommit, 4, kInvalid, kOk, 5},
                                  {2, kCompleteCommit, 3, kFenced, kFenced, 5},
                                  {2, kCompleteAbort, 5, kOk, kInvalid, 6},
                                  {2, kCompleteAbort, 4, kOk, kInvalid, 5}}) {
    for (bool commits : {false, true}) {
      SCOPED_TRACE(testing::Message() << row.version << to_string(row.state) << row.epoch << " commit " << commits);
      restore({.producer = {9, 5}, .state = row.state});
      CallResult result = run(EndCall{{9, row.epoch}, row.version, commits});
      EXPECT_EQ(result.error, commits ? row.commit : row.abort);
      EXPECT_EQ(result.producer, (result.error == kOk ? Producer{9, row.next_epoch} : Producer{}));
    }
  }
  EXPECT_EQ(run(EndCall{{8, 5}, 2, true}).error, ErrorCode::kInvalidProducerIdMapping);
  EXPECT_EQ(run(EndCall{{9, 5}, 2, true}, "unknown").error, ErrorCode::kInvalidProducerIdMapping);
}

TEST_F(TransactionRules, AnEpochOverflowSurvivesRestartsAndRetries) {
  Producer last{5, kLastClientEpoch};
  restore({.producer = last, .state = kOngoing, .partitions = {{"t", 0}}});
  auto ended = begin(EndCall{last, 2, true});
  remote.provide_ids();
  commit();
  EXPECT_EQ(ended->producer, (Producer{1'000, 0}));
  remote.markers.clear();
  load();
  advance(2);
  ASSERT_EQ(remote.markers.size(), 1u);
  EXPECT_EQ(remote.markers[0].marker.producer_id, 5);
  EXPECT_EQ(remote.markers[0].marker.producer_epoch, INT16_MAX);
  EXPECT_EQ(run(EndCall{last, 2, true}).producer, ended->producer);
  load();
  EXPECT_EQ(run(EndCall{last, 2, true}).producer, ended->producer);
  EXPECT_EQ(machine().status_of(5)->phase, coordinator::TransactionStatus::Phase::kCommitted);
  EXPECT_EQ(run(AddCall{ended->producer, 2, {{"t", 0}}}).error, ErrorCode::kNone);
  EXPECT_FALSE(machine().status_of(5));
}

TEST_F(TransactionRules, AnotherClientResumesATransactionByIdAndEpochAfterARestart) {
  level = 1;
  Producer producer = open();
  for (int attempt = 0; attempt < 2; ++attempt) {
    load();
    EXPECT_EQ(run(EndCall{producer, 0, true}).error, ErrorCode::kNone);
  }
  EXPECT_EQ(counters.commits, 1u);
}

TEST_F(TransactionRules, VerificationAcceptsOnlyPartitionsOfTheOngoingTransaction) {
  level = 1;
  Producer producer = open();
  EXPECT_EQ(machine().verify(kId, producer, {"t", 0}), ErrorCode::kNone);
  EXPECT_EQ(machine().verify(kId, producer, {"t", 1}), ErrorCode::kTransactionAbortable);
  EXPECT_EQ(machine().verify(kId, {producer.id, 3}, {"t", 0}), ErrorCode::kProducerFenced);
  EXPECT_EQ(machine().verify("unknown", producer, {"t", 0}), ErrorCode::kInvalidProducerIdMapping);
  begin(EndCall{producer, 0, true});
  EXPECT_EQ(machine().verify(kId, producer, {"t", 0}), ErrorCode::kConcurrentTransactions);
  settle();
  EXPECT_EQ(machine().verify(kId, producer, {"t", 0}), ErrorCode::kTransactionAbortable);
}

TEST(TransactionRecords, TheFeatureLevelSelectsTheValueVersion) {
  TransactionMetadata metadata{.producer = {9, 5}, .previous_producer_id = 8, .client_version = 2, .state = kOngoing};
  metadata.partitions = {{"a", 0}, {"a", 3}, {"b", 1}};
  for (int level : {0, 1, 2}) {
    coordinator::RecordBuffer records;
    add_transaction_record(records, "id", metadata, static_cast<int16_t>(level));
    EXPECT_EQ(read_transaction_key(records.key(0)), "id");
    Bytes value = *records.value(0);
    EXPECT_EQ(value[1], level == 0 ? 0 : 1);
    auto read = read_transaction_value(value);
    ASSERT_TRUE(read);
    EXPECT_EQ(read->partitions, metadata.partitions);
    EXPECT_EQ(read->previous_producer_id, level == 0 ? -1 : 8);
    for (size_t size = 0; size < value.size(); ++size) EXPECT_FALSE(read_transaction_value(value.first(size))) << size;
  }
}

TEST_F(TransactionRules, ALoadSkipsRecordsWithImpossibleValues) {
  Producer producer = init();
  restore({.producer = {-4, 0}});
  restore({.producer = {4, -2}});
  restore({.producer = {4, 0}, .state = kDead});
  restore({.producer = {4, 0}, .client_version = 9});
  EXPECT_EQ(runtime->passed_over(), 4u);
  EXPECT_EQ(state().producer, producer);
}

}  // namespace
}  // namespace pelton::broker::transaction::rules_test
