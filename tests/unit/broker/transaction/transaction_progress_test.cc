// How a transaction coordinator makes progress: commits, markers, parked calls, timers and limits.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/broker/transaction/transaction_fixture.h"

namespace pelton::broker::transaction::progress_test {
namespace {

using enum TransactionState;
using Partitions = std::vector<TransactionPartition>;

class TransactionProgress : public TransactionFixture {
 protected:
  // Returns the producer of the next transaction while the markers of a commit are in flight.
  Producer prepare_commit(Partitions partitions = {{"t", 0}}) {
    auto ended = begin(EndCall{open(std::move(partitions)), 2, true});
    commit();
    return ended->producer;
  }
};

TEST_F(TransactionProgress, MarkersOfVersion2AreNotNumbered) {
  clustered = true;
  prepare_commit();
  EXPECT_FALSE(remote.markers.at(0).marker.numbered());
}

TEST_F(TransactionProgress, TheSequenceOfMarkersRisesWithEachTransactionAndSurvivesALoad) {
  clustered = true;
  level = 1;
  const Producer producer = init();
  const auto next_marker = [&] {
    run(AddCall{producer, 0, {{"t", 0}}});
    begin(EndCall{producer, 0, true});
    commit();
    return remote.markers.at(0).marker;
  };
  const coordinator::Marker first = next_marker();
  EXPECT_TRUE(first.numbered() && !first.repeated);
  remote.finish_markers({ErrorCode::kNetworkException});
  advance(1'000);
  EXPECT_EQ(remote.markers.at(0).marker.sequence, first.sequence);
  EXPECT_TRUE(remote.markers.at(0).marker.repeated);
  settle();
  const coordinator::Marker second = next_marker();
  EXPECT_TRUE(second.sequence > first.sequence && !second.repeated);

  remote.markers.clear();
  load();
  commit();
  advance(1'000);
  const coordinator::Marker inherited = remote.markers.at(0).marker;
  EXPECT_TRUE(inherited.sequence >= second.sequence && inherited.repeated);
  settle();
  EXPECT_GT(next_marker().sequence, inherited.sequence);
}

TEST_F(TransactionProgress, MarkersAndTheResponseWaitForThePrepareRecord) {
  auto ended = begin(EndCall{open(), 2, true});
  runtime->flush();
  EXPECT_FALSE(ended->error);
  EXPECT_TRUE(remote.markers.empty());
  commit();
  EXPECT_EQ(ended->error, ErrorCode::kNone);
  EXPECT_EQ(state().state, kPrepareCommit);
  ASSERT_EQ(remote.markers.size(), 1u);
  EXPECT_EQ(remote.markers[0].marker.coordinator_epoch, leader_epoch);
  EXPECT_EQ(remote.markers[0].marker.transaction_version, 2);
  EXPECT_EQ(counters.open, 1u);
  remote.finish_markers();
  EXPECT_EQ(state().state, kCompleteCommit);
  EXPECT_EQ(counters.open, 0u);
}

TEST_F(TransactionProgress, ARepeatedAdditionWaitsForTheFirstToBeCommitted) {
  AddCall call{init(), 2, {{"t", 0}}};
  begin(call);
  auto repeated = begin(call);
  EXPECT_FALSE(repeated->error);
  runtime->flush();
  log->fail(ErrorCode::kKafkaStorageError);
  EXPECT_EQ(repeated->error, ErrorCode::kNotCoordinator);
}

TEST_F(TransactionProgress, APrepareRecordThatIsCommittedLateStillGetsItsMarkers) {
  auto ended = begin(EndCall{open(), 2, true});
  runtime->flush();
  advance(6'000);
  EXPECT_EQ(ended->error, ErrorCode::kCoordinatorNotAvailable);
  EXPECT_TRUE(remote.markers.empty());
  commit();
  EXPECT_EQ(remote.markers.size(), 1u);
}

TEST_F(TransactionProgress, TheNextTransactionSharesABatchWithTheCompleteRecord) {
  Producer next = prepare_commit();
  auto added = begin(AddCall{next, 2, {{"t", 1}}});
  EXPECT_EQ(begin(AddCall{{next.id, 0}, 2, {{"t", 2}}})->error, ErrorCode::kProducerFenced);
  commit();
  EXPECT_FALSE(added->error);
  size_t batches = disk.batches.size();
  remote.finish_markers();
  EXPECT_FALSE(added->error);
  commit();
  EXPECT_EQ(added->error, ErrorCode::kNone);
  EXPECT_EQ(disk.batches.size(), batches + 1);
  EXPECT_EQ(state().partitions, (Partitions{{"t", 1}}));
}

TEST_F(TransactionProgress, ParkedCallsAreBoundedInNumberAndTime) {
  AddCall call{prepare_commit(), 2, {{"t", 1}}};
  auto first = begin(call);
  for (size_t i = 1; i < TransactionCoordinator::kMaxWaitingCalls; ++i) begin(call);
  EXPECT_FALSE(first->error);
  EXPECT_EQ(begin(call)->error, ErrorCode::kConcurrentTransactions);
  advance(TransactionCoordinator::kMaxParkedMs + 1);
  EXPECT_EQ(first->error, ErrorCode::kConcurrentTransactions);
  EXPECT_EQ(run(call).error, ErrorCode::kNone);
}

TEST_F(TransactionProgress, OnlyFailedMarkersOfExistingPartitionsAreRetried) {
  prepare_commit({{"deleted", 0}, {"t", 0}, {"t", 1}, {"t", 2}});
  remote.finish_markers({ErrorCode::kUnknownTopicOrPartition, ErrorCode::kNone, ErrorCode::kKafkaStorageError,
                         ErrorCode::kInvalidProducerEpoch});
  for (int attempt = 0; attempt < 70; ++attempt) {
    EXPECT_TRUE(remote.markers.empty());
    EXPECT_EQ(state().state, kPrepareCommit);
    advance(1'001);
    ASSERT_EQ(remote.markers.size(), 1u);
    EXPECT_EQ(remote.markers[0].partitions, (Partitions{{"t", 1}}));
    remote.finish_markers({attempt < 69 ? ErrorCode::kNotLeaderOrFollower : ErrorCode::kNone});
  }
  EXPECT_EQ(state().state, kCompleteCommit);
}

TEST_F(TransactionProgress, ALateEndTxnDoesNotEndTheNextTransaction) {
  level = 1;
  Producer producer = init();
  ASSERT_EQ(run(AddCall{producer, 0, {{"t", 0}}}).error, ErrorCode::kNone);
  begin(EndCall{producer, 0, true});
  commit();
  begin(AddCall{producer, 0, {{"t", 1}}});
  auto late = begin(EndCall{producer, 0, true});
  settle();
  EXPECT_EQ(late->error, ErrorCode::kConcurrentTransactions);
  EXPECT_EQ(state().state, kOngoing);
}

TEST_F(TransactionProgress, AFencedCoordinatorRetriesUntilItsSuccessorTakesOver) {
  prepare_commit({{"t", 0}, {"t", 1}});
  remote.finish_markers({ErrorCode::kTransactionCoordinatorFenced, ErrorCode::kKafkaStorageError});
  advance(kTimeoutMs);
  ASSERT_EQ(remote.markers.size(), 1u);
  remote.finish_markers({ErrorCode::kTransactionCoordinatorFenced, ErrorCode::kNone});
  EXPECT_EQ(state().state, kPrepareCommit);
  load();
  advance(2);
  ASSERT_EQ(remote.markers.size(), 1u);
  EXPECT_EQ(remote.markers[0].marker.coordinator_epoch, 2);
  settle();
  EXPECT_EQ(state().state, kCompleteCommit);
}

TEST_F(TransactionProgress, UnloadingFailsWaitingCallsAndIgnoresLateResults) {
  auto parked = begin(AddCall{prepare_commit(), 2, {{"t", 1}}});
  auto without_id = begin(InitCall{kTimeoutMs}, "other");
  runtime.reset();
  EXPECT_EQ(parked->error, ErrorCode::kNotCoordinator);
  remote.finish_markers();
  remote.provide_ids();
  EXPECT_EQ(without_id->error, ErrorCode::kNotCoordinator);
  EXPECT_EQ(counters.ids + counters.open + counters.commits + memory.used(), 0u);
}

TEST_F(TransactionProgress, AFailedProducerIdAllocationStoresNothing) {
  auto result = begin(InitCall{kTimeoutMs});
  remote.provide_ids(ErrorCode::kKafkaStorageError);
  EXPECT_EQ(result->error, ErrorCode::kCoordinatorNotAvailable);
  EXPECT_EQ(machine().find(kId), nullptr);
}

TEST_F(TransactionProgress, TheTimeoutCountsFromTheFirstAdditionAcrossARestart) {
  Producer producer = open();
  advance(kTimeoutMs / 2);
  run(AddCall{producer, 2, {{"t", 1}}});
  load();
  advance(kTimeoutMs / 2 - 2);
  EXPECT_EQ(state().state, kOngoing);
  advance(4);
  settle();
  EXPECT_EQ(state().state, kCompleteAbort);
  EXPECT_EQ(counters.timeouts, 1u);
  EXPECT_EQ(run(AddCall{producer, 2, {{"t", 1}}}).error, ErrorCode::kProducerFenced);
  EXPECT_EQ(run(EndCall{producer, 2, true}).error, ErrorCode::kInvalidTxnState);
}

TEST_F(TransactionProgress, AnIdExpiresOnlyWithoutATransaction) {
  settings.id_expiration_ms = 1'000;
  Producer producer = open();
  advance(2'000);
  EXPECT_EQ(run(EndCall{producer, 2, true}).error, ErrorCode::kNone);
  advance(998);
  EXPECT_EQ(counters.ids, 1u);
  advance(4);
  commit();
  EXPECT_EQ(memory.used(), 0u);
  load();
  EXPECT_EQ(machine().find(kId), nullptr);
  EXPECT_FALSE(machine().status_of(producer.id));
}

TEST_F(TransactionProgress, AtTheMemoryLimitExistingIdsKeepWorking) {
  Producer producer = init();
  CallResult result;
  for (int i = 0; i < 1'000 && result.error != ErrorCode::kCoordinatorLoadInProgress; ++i)
    result = run(InitCall{kTimeoutMs}, std::to_string(i) + std::string(2'000, 'x'));
  EXPECT_EQ(result.error, ErrorCode::kCoordinatorLoadInProgress);
  EXPECT_EQ(run(AddCall{producer, 2, {{"t", 0}}}).error, ErrorCode::kNone);
  AddCall large{producer, 2};
  for (int32_t index = 0; index < 5'000; ++index) large.partitions.push_back({"t", index});
  EXPECT_EQ(run(large).error, ErrorCode::kCoordinatorLoadInProgress);
  EXPECT_LE(memory.used(), memory.limit());
  EXPECT_EQ(run(EndCall{producer, 2, true}).error, ErrorCode::kNone);
}

TEST_F(TransactionProgress, TheLargestAcceptedTransactionCanStillEnd) {
  Producer last{5, kLastClientEpoch};
  restore({.producer = last});
  log->max_batch = 400;
  int32_t index = 0;
  while (index < 100 && run(AddCall{last, 0, {{"t", index}}}).error == ErrorCode::kNone) ++index;
  EXPECT_LT(index, 100);
  EXPECT_EQ(state().partitions.size(), static_cast<size_t>(index));
  EXPECT_EQ(run(EndCall{last, 2, true}).error, ErrorCode::kNone);
}

TEST_F(TransactionProgress, ManySingleAdditionsShareRecords) {
  Producer producer = init();
  int64_t first_offset = disk.next_offset;
  std::vector<std::shared_ptr<CallResult>> results;
  results.reserve(1'000);
  for (int32_t index = 0; index < 1'000; ++index) results.push_back(begin(AddCall{producer, 2, {{"t", index}}}));
  settle();
  EXPECT_TRUE(std::ranges::all_of(results, [](const auto& result) { return result->error == ErrorCode::kNone; }));
  EXPECT_EQ(disk.next_offset - first_offset, int64_t{TransactionCoordinator::kBatchAdditionsFrom + 1});
  load();
  EXPECT_EQ(state().partitions.size(), 1'000u);
}

TEST_F(TransactionProgress, ReadsNeitherShowNorAwaitUncommittedRecords) {
  const Producer producer = open();
  run(InitCall{kTimeoutMs}, "other");
  auto ended = begin(EndCall{producer, 2, true});
  auto created = begin(InitCall{kTimeoutMs}, "new");
  remote.provide_ids();
  runtime->flush();
  auto listed = [&] {
    std::vector<std::pair<std::string, TransactionState>> all;
    machine().visit_from("", [&](std::string_view id, const TransactionMetadata& metadata) {
      all.emplace_back(id, metadata.state);
      return true;
    });
    return all;
  };
  using Listed = decltype(listed());
  EXPECT_EQ(listed(), (Listed{{"id", kOngoing}, {"other", kEmpty}}));
  EXPECT_EQ(machine().find_committed(kId)->state, kOngoing);
  EXPECT_EQ(machine().find_committed("new"), nullptr);
  int unrelated = 0;
  for (const char* id : {"other", "unknown"}) {
    machine().when_committed(id, [&](ErrorCode error) { unrelated += error == ErrorCode::kNone ? 1 : 0; });
  }
  EXPECT_EQ(unrelated, 2);
  commit();
  EXPECT_EQ(listed(), (Listed{{"id", kPrepareCommit}, {"new", kEmpty}, {"other", kEmpty}}));
}

TEST_F(TransactionProgress, ACommitThatFindsAFullDiskEndsWhenThereIsSpace) {
  const Producer producer = open();
  log->errors_are_temporary = true;
  log->next_append = ErrorCode::kKafkaStorageError;
  auto ended = begin(EndCall{producer, 2, true});
  commit();
  EXPECT_EQ(ended->error, ErrorCode::kNotCoordinator);
  EXPECT_EQ(machine().find_committed(kId)->state, kOngoing);
  EXPECT_TRUE(remote.markers.empty());
  advance(300);
  settle();
  EXPECT_EQ(machine().find_committed(kId)->state, kCompleteCommit);
}

}  // namespace
}  // namespace pelton::broker::transaction::progress_test
