#include "tests/unit/broker/group/group_fixture.h"

namespace pelton::broker::group::transactional_offsets_test {
namespace {

using coordinator::Marker;
using coordinator::Producer;
using Mode = OffsetVerifier::Mode;

constexpr Producer kFirst{.id = 7, .epoch = 3};
constexpr Producer kSecond{.id = 8, .epoch = 0};

// Records the calls to the transaction coordinator. The test supplies the responses.
struct RecordingChannel final : coordinator::TransactionChannel {
  virtual ~RecordingChannel() = default;
  void add_partition(coordinator::AddPartition call, coordinator::ErrorCallback done) override {
    calls.push_back(std::move(call));
    respond = std::move(done);
  }
  void write_markers(const Marker&, std::vector<coordinator::TransactionPartition>, MarkersCallback) override {
    ADD_FAILURE();
  }
  void find_transactions(std::vector<int64_t>, StatusCallback) override { ADD_FAILURE(); }
  void next_producer_id(ProducerIdCallback) override { ADD_FAILURE(); }

  std::vector<coordinator::AddPartition> calls;
  coordinator::ErrorCallback respond;
};

class TransactionalOffsetsTest : public GroupTest {
 protected:
  ErrorCode commit_offset(std::optional<Producer> producer, int64_t offset, int32_t generation = -1) {
    int16_t partition_error = 0;
    OffsetCommitPartition partition{.topic = "t", .offset = offset, .error_code = &partition_error};
    Done done;
    ErrorCode error = coordinator->commit_offsets(
        {.version = 5, .group_id = "g", .generation = generation, .partitions = {&partition, 1}, .producer = producer},
        done);
    commit();
    return error != ErrorCode::kNone ? error : done.result.value();
  }
  ErrorCode write_marker(const Marker& marker) {
    Done done;
    coordinator->complete_transaction(marker, done);
    EXPECT_FALSE(done.result.has_value());
    commit();
    return done.result.value();
  }
  ErrorCode end(Producer producer, bool committed) {
    return write_marker(
        {.producer_id = producer.id, .producer_epoch = producer.epoch, .coordinator_epoch = 1, .commit = committed});
  }
  void verify(Producer producer, Mode mode) {
    verified.reset();
    coordinator->verifier().verify(channel, "id", producer, mode, [this](ErrorCode error) {
      EXPECT_FALSE(verified.has_value());
      verified = error;
    });
  }
  int64_t offset() {
    const CommittedOffset* found = coordinator->offsets().find("g", "t", 0);
    return found == nullptr ? -1 : found->offset;
  }
  bool pending() { return coordinator->offsets().has_pending("g", "t", 0); }

  RecordingChannel channel;
  std::optional<ErrorCode> verified;
};

TEST_F(TransactionalOffsetsTest, StayPendingAcrossALoadUntilTheMarkerArrives) {
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  start();
  EXPECT_TRUE(pending());
  EXPECT_FALSE(coordinator->offsets().has_pending("g", "t", 1));
  EXPECT_FALSE(coordinator->offsets().has_pending("f"));
  EXPECT_EQ(offset(), -1);
  ASSERT_EQ(end(kFirst, true), ErrorCode::kNone);
  for (int loads = 0; loads < 2; ++loads, start()) {
    EXPECT_FALSE(pending());
    EXPECT_EQ(offset(), 10);
  }
}

TEST_F(TransactionalOffsetsTest, AnAbortDiscardsThemAndReleasesTheirMemory) {
  ASSERT_EQ(commit_offset(std::nullopt, 5), ErrorCode::kNone);
  size_t used = memory.used();
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  ASSERT_EQ(commit_offset(kFirst, 11), ErrorCode::kNone);
  EXPECT_GT(memory.used(), used);
  ASSERT_EQ(end(kFirst, false), ErrorCode::kNone);
  EXPECT_EQ(offset(), 5);
  EXPECT_EQ(memory.used(), used);
}

TEST_F(TransactionalOffsetsTest, TheLaterRecordWinsInAnyOrderOfMarkers) {
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  ASSERT_EQ(commit_offset(kSecond, 4), ErrorCode::kNone);
  ASSERT_EQ(end(kSecond, true), ErrorCode::kNone);
  EXPECT_TRUE(pending());
  ASSERT_EQ(end(kFirst, true), ErrorCode::kNone);
  EXPECT_EQ(offset(), 4);
}

TEST_F(TransactionalOffsetsTest, FollowThePlainRecordsOfTheSameIteration) {
  RecordBuffer plain;
  add_offset_commit(plain, "g", "t", 0, {.offset = 5});
  std::optional<ErrorCode> written;
  runtime->write(plain, coordinator::Replay::kYes, [&](ErrorCode error) { written = error; });
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  EXPECT_EQ(written, ErrorCode::kNone);
  ASSERT_EQ(end(kFirst, true), ErrorCode::kNone);
  for (int loads = 0; loads < 2; ++loads, start()) EXPECT_EQ(offset(), 10);
}

TEST_F(TransactionalOffsetsTest, StaleEpochsChangeNothing) {
  ASSERT_EQ(end(kFirst, false), ErrorCode::kNone);
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  Producer zombie{.id = kFirst.id, .epoch = 2};
  EXPECT_EQ(commit_offset(zombie, 11), ErrorCode::kInvalidProducerEpoch);
  EXPECT_EQ(end(zombie, true), ErrorCode::kInvalidProducerEpoch);
  Marker marker{.producer_id = kFirst.id, .producer_epoch = kFirst.epoch, .coordinator_epoch = 0, .commit = true};
  EXPECT_EQ(write_marker(marker), ErrorCode::kTransactionCoordinatorFenced);
  marker.coordinator_epoch = 1;
  marker.transaction_version = 2;
  EXPECT_EQ(write_marker(marker), ErrorCode::kInvalidProducerEpoch);
  EXPECT_FALSE(reload_wanted);
  EXPECT_EQ(offset(), -1);
  ++marker.producer_epoch;
  EXPECT_EQ(write_marker(marker), ErrorCode::kNone);
  EXPECT_EQ(offset(), 10);
}

TEST_F(TransactionalOffsetsTest, AMarkerThatTheDiskRejectsLeavesThemPending) {
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  log->next_append = ErrorCode::kKafkaStorageError;
  EXPECT_EQ(end(kFirst, true), ErrorCode::kNotCoordinator);
  ASSERT_TRUE(reload_wanted);
  load();
  EXPECT_TRUE(pending());
}

TEST_F(TransactionalOffsetsTest, DeletingTheGroupDeletesThem) {
  size_t used = memory.used();
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  ASSERT_EQ(commit_offset(kSecond, 11), ErrorCode::kNone);
  ASSERT_EQ(coordinator->delete_group("g"), ErrorCode::kNone);
  EXPECT_EQ(memory.used(), used);
  ASSERT_EQ(end(kFirst, true), ErrorCode::kNone);
  for (int loads = 0; loads < 2; ++loads, start()) {
    EXPECT_FALSE(pending());
    EXPECT_EQ(offset(), -1);
  }
}

TEST_F(TransactionalOffsetsTest, KeepTheCommittedOffsetFromExpiring) {
  config.offsets_retention_ms = 10;
  ASSERT_EQ(commit_offset(std::nullopt, 5), ErrorCode::kNone);
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  pass_ms(20);
  coordinator->expire_offsets();
  pass_ms(5);
  EXPECT_EQ(offset(), 5);
  ASSERT_EQ(end(kFirst, false), ErrorCode::kNone);
  coordinator->expire_offsets();
  pass_ms(5);
  EXPECT_EQ(offset(), -1);
}

TEST_F(TransactionalOffsetsTest, AGenerationNeedsAGroup) {
  EXPECT_EQ(commit_offset(kFirst, 10, 1), ErrorCode::kGroupIdNotFound);
  EXPECT_FALSE(pending());
}

TEST_F(TransactionalOffsetsTest, OnlyTheFirstCommitOfATransactionIsVerified) {
  verify(kFirst, Mode::kVerify);
  ASSERT_EQ(channel.calls.size(), 1U);
  EXPECT_TRUE(channel.calls[0].verify_only);
  EXPECT_EQ(channel.calls[0].partition.topic, "__consumer_offsets");
  channel.respond(ErrorCode::kNone);
  EXPECT_EQ(verified, ErrorCode::kNone);
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  verify(kFirst, Mode::kVerify);
  EXPECT_EQ(verified, ErrorCode::kNone);
  verify({.id = kFirst.id, .epoch = 2}, Mode::kVerify);
  EXPECT_EQ(verified, ErrorCode::kInvalidProducerEpoch);
  verify({.id = -1, .epoch = 0}, Mode::kSkip);
  EXPECT_EQ(verified, ErrorCode::kInvalidProducerIdMapping);
  EXPECT_EQ(channel.calls.size(), 1U);
}

TEST_F(TransactionalOffsetsTest, AMarkerVoidsTheVerificationOfItsProducer) {
  verify(kFirst, Mode::kVerify);
  ASSERT_EQ(end(kSecond, false), ErrorCode::kNone);
  channel.respond(ErrorCode::kNone);
  EXPECT_EQ(verified, ErrorCode::kNone);
  verify(kFirst, Mode::kVerify);
  ASSERT_EQ(end(kFirst, false), ErrorCode::kNone);
  channel.respond(ErrorCode::kNone);
  EXPECT_EQ(verified, ErrorCode::kInvalidTxnState);
}

TEST_F(TransactionalOffsetsTest, TheMarkerOfThePreviousTransactionDoesNotVoidAnImplicitAdd) {
  verify(kFirst, Mode::kAdd);
  EXPECT_FALSE(channel.calls.at(0).verify_only);
  ASSERT_EQ(write_marker({.producer_id = kFirst.id, .producer_epoch = kFirst.epoch, .transaction_version = 2}),
            ErrorCode::kNone);
  channel.respond(ErrorCode::kNone);
  EXPECT_EQ(verified, ErrorCode::kNone);
  // A marker of the older protocol ends the transaction of its own epoch.
  verify(kFirst, Mode::kAdd);
  ASSERT_EQ(end(kFirst, true), ErrorCode::kNone);
  channel.respond(ErrorCode::kNone);
  EXPECT_EQ(verified, ErrorCode::kInvalidTxnState);
}

TEST_F(TransactionalOffsetsTest, ALaterEpochDoesNotInheritAHangingTransaction) {
  RecordBuffer hanging;
  add_offset_commit(hanging, "g", "u", 0, {.offset = 5});
  Done written;
  runtime->write_transactional(hanging, {.id = kFirst.id, .epoch = 2}, written);
  ASSERT_EQ(commit_offset(kFirst, 10), ErrorCode::kNone);
  ASSERT_EQ(end(kFirst, true), ErrorCode::kNone);
  for (int loads = 0; loads < 2; ++loads, start()) {
    EXPECT_EQ(offset(), 10);
    EXPECT_EQ(coordinator->offsets().find("g", "u", 0), nullptr);
  }
}

TEST_F(TransactionalOffsetsTest, UnloadingFailsAVerificationOnce) {
  verify(kFirst, Mode::kAdd);
  start();
  EXPECT_EQ(verified, ErrorCode::kNotCoordinator);
  channel.respond(ErrorCode::kNone);
  EXPECT_EQ(verified, ErrorCode::kNotCoordinator);
}

}  // namespace
}  // namespace pelton::broker::group::transactional_offsets_test
