#include "broker/coordinator/transaction/remote_queue.h"

#include <gtest/gtest.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/coordinator/transaction/remote_requests.h"

namespace pelton::broker::transaction::remote_queue_test {
namespace {

using proto::ErrorCode;
using Indexes = std::vector<int32_t>;

RemoteCall marker(int64_t producer, int32_t index, int16_t epoch = 0) {
  return {.header = {.marker = {.producer_id = producer, .producer_epoch = epoch}},
          .partition = {"t", index},
          .route = {"t", index}};
}

Indexes indexes(const RemoteBatch& batch) {
  Indexes all;
  for (const auto& [key, entry] : batch.entries) {
    for (const auto& [partition, call] : entry) all.push_back(partition.index);
  }
  return all;
}

void succeed(RemoteBatch& batch, int64_t producer, int32_t index) {
  batch.entries.at({"", producer}).at({"t", index}).error = ErrorCode::kNone;
}

TEST(RemoteQueue, APartitionIsInOneBatchAtATimeAndOthersPassIt) {
  RemoteQueue queue;
  queue.push(marker(1, 0));
  RemoteBatch first = queue.take();
  queue.push(marker(2, 0));
  queue.push(marker(3, 1));
  queue.push(marker(4, 1));
  EXPECT_EQ(indexes(queue.take()), (Indexes{1, 1}));
  EXPECT_EQ(indexes(queue.take()), Indexes{});
  queue.finish(first, false);
  EXPECT_EQ(indexes(queue.take()), Indexes{0});
}

TEST(RemoteQueue, CallsThatAResponseCannotTellApartAreSentApart) {
  RemoteQueue queue;
  queue.push(marker(1, 0));
  queue.push(marker(1, 0));
  queue.push(marker(1, 1, 5));
  queue.push(marker(1, 2));
  RemoteBatch first = queue.take();
  EXPECT_EQ(indexes(first), (Indexes{0, 2}));
  EXPECT_EQ(indexes(queue.take()), Indexes{1});
  queue.finish(first, false);
  EXPECT_EQ(indexes(queue.take()), Indexes{0});
}

TEST(RemoteQueue, APartitionThatTimedOutTravelsAloneUntilItSucceeds) {
  RemoteQueue queue;
  auto take_both = [&] {
    for (int32_t index : {0, 1}) queue.push(marker(1, index));
    return queue.take();
  };
  RemoteBatch mixed = take_both();
  succeed(mixed, 1, 1);
  queue.finish(mixed, true);
  RemoteBatch healthy = take_both();
  RemoteBatch slow = queue.take();
  ASSERT_EQ(indexes(healthy), Indexes{1});
  ASSERT_EQ(indexes(slow), Indexes{0});
  succeed(slow, 1, 0);
  queue.finish(healthy, false);
  queue.finish(slow, true);
  EXPECT_EQ(indexes(take_both()), (Indexes{0, 1}));
}

TEST(RemoteQueue, OnlyTheProducersThatStillWaitStayBehindAnOverdueBatch) {
  RemoteQueue queue;
  RemoteCall waiting = marker(1, 0);
  waiting.done = [](ErrorCode) {};
  queue.push(std::move(waiting));
  queue.push(marker(2, 0));
  RemoteBatch overdue = queue.take();
  queue.mark_overdue(overdue);
  for (int64_t producer : {2, 3, 1}) queue.push(marker(producer, 0));
  RemoteBatch passing = queue.take();
  EXPECT_EQ(indexes(passing), (Indexes{0, 0}));
  EXPECT_FALSE(passing.entries.contains({"", 1}));
  for (int64_t producer : {2, 3}) succeed(passing, producer, 0);
  queue.finish(passing, false);
  EXPECT_EQ(indexes(queue.take()), Indexes{});
  queue.finish(overdue, true);
  EXPECT_TRUE(queue.take().entries.contains({"", 1}));
}

TEST(RemoteQueue, FullBatchesStarveNoPartition) {
  RemoteQueue queue;
  for (int64_t producer = 1; producer < 2000; ++producer) queue.push(marker(producer, 0));
  queue.push(marker(0, 1));
  RemoteBatch first = queue.take();
  EXPECT_EQ(indexes(first), Indexes(RemoteQueue::kMaxBatchBytes / RemoteQueue::kBytesPerCall, 0));
  queue.finish(first, false);
  EXPECT_EQ(indexes(queue.take()).front(), 1);
}

TEST(RemoteQueue, OnlyTheCallsOfAMovedPartitionAreRemoved) {
  RemoteQueue queue;
  for (int32_t index : {0, 0, 1}) queue.push(marker(1, index));
  EXPECT_EQ(queue.remove([](const auto& route) { return route.index == 0; }).size(), 2u);
  EXPECT_EQ(indexes(queue.take()), Indexes{1});
}

TEST(RemoteRequests, OnlyNumberedMarkersGetAnIdentityAndOnlyOnRequest) {
  RemoteQueue queue;
  queue.push(marker(1, 0));
  for (int32_t index : {0, 1}) {
    RemoteCall call = marker(2, index);
    call.header.marker.sequence = 9;
    call.header.marker.repeated = true;
    call.leader_epoch = 4 + index;
    queue.push(std::move(call));
  }
  const RemoteBatch batch = queue.take();
  proto::Arena arena(proto::Arena::limit_for(0));
  proto::WriteTxnMarkersRequest request;
  build_request(batch, arena, request);
  const auto is_plain = [](const auto& built) {
    return built.sequence == -1 && !built.repeated && built.topics[0].leader_epochs.empty();
  };
  ASSERT_EQ(request.markers.size(), 2u);
  EXPECT_TRUE(is_plain(request.markers[1]));
  add_marker_identities(batch, arena, request);
  EXPECT_TRUE(is_plain(request.markers[0]));
  EXPECT_EQ(request.markers[1].sequence, 9);
  EXPECT_TRUE(request.markers[1].repeated);
  const auto epochs = request.markers[1].topics[0].leader_epochs;
  EXPECT_EQ(Indexes(epochs.begin(), epochs.end()), (Indexes{4, 5}));
}

TEST(RemoteRequests, AnAdditionSucceedsOnlyByItsOwnResult) {
  using Response = proto::AddPartitionsToTxnResponse;
  RemoteQueue queue;
  for (int32_t index : {0, 1, 2}) queue.push({.header = {"id"}, .partition = {"t", index}, .route = {"state", 0}});
  RemoteBatch batch = queue.take();
  std::vector<Response::AddPartitionsToTxnPartitionResult> rows{
      {0, 0}, {1, proto::wire(ErrorCode::kOperationNotAttempted)}, {9, 0}};
  std::vector<Response::AddPartitionsToTxnTopicResult> topics{{"t", rows}, {"other", rows}};
  std::vector<Response::AddPartitionsToTxnResult> results{{"id", topics}, {"other", topics}};
  read_response(Response{.results_by_transaction = results}, batch);
  std::vector<ErrorCode> errors;
  for (const auto& [partition, call] : batch.entries.at({"id", 0})) errors.push_back(call.error);
  EXPECT_EQ(errors, (std::vector{ErrorCode::kNone, ErrorCode::kCoordinatorLoadInProgress,
                                 ErrorCode::kCoordinatorNotAvailable}));
}

}  // namespace
}  // namespace pelton::broker::transaction::remote_queue_test
