// Tests the follower's operations on a log, and a leader's reads for followers, in the cases that the random model does
// not reach.
#include <gtest/gtest.h>

#include <cstdint>
#include <filesystem>
#include <limits>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "proto/records/batch_header.h"
#include "storage/format/placeholders.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/core/log_reader.h"
#include "storage/segment/whole_batches.h"
#include "tests/unit/storage/compaction/compaction_round.h"
#include "tests/unit/storage/harness.h"
#include "tests/unit/storage/renaming_steps.h"

namespace pelton::storage::replication_test {
namespace {

using proto::ErrorCode;

// A batch's base offset, last offset and leader epoch.
using Spans = std::vector<std::tuple<int64_t, int64_t, int32_t>>;

std::vector<uint8_t> placeholder(int32_t offsets) {
  std::vector<uint8_t> batch(proto::kBatchHeaderSize);
  proto::write_batch_header(batch, {.last_offset_delta = offsets - 1});
  return batch;
}

// Returns a batch of two records with distinct keys, whatever `fields` claims.
std::vector<uint8_t> batch_with(const proto::BatchHeaderFields& fields, const std::string& key) {
  proto::BatchBuilder builder(proto::BatchOptions{});
  builder.append(0, as_bytes(key), as_bytes("value"));
  builder.append(0, as_bytes(key + "'"), as_bytes("value"));
  std::vector<uint8_t> batch;
  EXPECT_TRUE(builder.build(batch));
  proto::write_batch_header(batch, fields);
  return batch;
}

class Replication : public testing::Test {
 protected:
  ReplicatedAppend replicate(int64_t offset, int32_t epoch = 1, std::vector<uint8_t> batch = test::make_batch({})) {
    proto::set_base_offset(batch, offset);
    proto::set_partition_leader_epoch(batch, epoch);
    return h_.log->append_replicated(h_.batches.emplace_back(std::move(batch)), 5, h_.io.wall_ms());
  }
  void fill(int64_t end) {
    while (h_.log->next_offset() < end) ASSERT_EQ(replicate(h_.log->next_offset()).error, ErrorCode::kNone);
    h_.settle();
  }
  void expect_end_after_crash(int64_t end) {
    h_.crash();
    h_.start();
    ASSERT_EQ(h_.load_error, "");
    EXPECT_EQ(h_.log->next_offset(), end);
  }
  void restart_with_epochs(const std::string& checkpoint) {
    h_.settle();
    h_.stop();
    test::write_all(h_.partition("leader-epoch-checkpoint"), checkpoint);
    h_.start();
    ASSERT_EQ(h_.load_error, "");
  }
  // Reads to the end as a follower that takes only one batch per fetch, and checks that it never has to truncate.
  Spans follow(int64_t offset = 0) {
    Spans spans;
    while (offset < h_.log->next_offset()) {
      const auto slice = h_.log->read_for_follower(offset, 1000, /*first_batch_whole=*/true, /*needed=*/true);
      if (!slice || slice->length == 0) break;
      const std::string stored = h_.read_bytes(offset, 1000);
      const Bytes bytes = slice->copy ? Bytes(slice->copy.get(), slice->length) : as_bytes(stored);
      const auto batch = proto::validate(bytes.first(slice->first_batch_bytes), {.origin = proto::BatchOrigin::kLog});
      if (!batch || batch->next_offset() <= offset) break;
      offset = batch->next_offset();
      const EpochEnd end = h_.log->end_of_epoch(batch->partition_leader_epoch());
      EXPECT_EQ(end.leader_epoch, batch->partition_leader_epoch());
      EXPECT_GE(end.end_offset, offset);
      spans.emplace_back(batch->base_offset(), batch->last_offset(), batch->partition_leader_epoch());
    }
    return spans;
  }

  test::Harness h_{{.segment_bytes = 250, .replicated = true}};
};

TEST_F(Replication, InvalidBatchesAreNotAppended) {
  fill(2);
  std::vector<uint8_t> damaged = test::make_batch({});
  damaged.back() ^= 1;
  EXPECT_EQ(replicate(2, 1, damaged).error, ErrorCode::kCorruptMessage);
  EXPECT_EQ(replicate(std::numeric_limits<int64_t>::max()).error, ErrorCode::kCorruptMessage);
  EXPECT_EQ(replicate(std::numeric_limits<int64_t>::min()).error, ErrorCode::kCorruptMessage);
  EXPECT_EQ(replicate(1).error, ErrorCode::kOffsetOutOfRange);
  EXPECT_EQ(replicate(2, /*epoch=*/6).error, ErrorCode::kNone);
  EXPECT_EQ(h_.log->next_offset(), 2);
}

TEST_F(Replication, BatchesThatOnlyClientsMayNotSendAreKept) {
  constexpr int16_t kUnknownAttribute = 0x4000;
  h_.config.compact_policy = true;
  h_.restart();
  const std::vector<proto::BatchHeaderFields> headers = {
      {.last_offset_delta = 1, .producer_id = 7, .producer_epoch = -1, .base_sequence = 0, .count = 2},
      {.last_offset_delta = 1, .producer_id = 8, .producer_epoch = INT16_MIN, .base_sequence = INT32_MIN, .count = 2},
      {.attributes = proto::kAttributeTransactional, .last_offset_delta = 1, .count = 2},
      {.attributes = proto::kAttributeControl, .last_offset_delta = 1, .producer_id = 9, .count = 2},
      {.attributes = kUnknownAttribute, .last_offset_delta = 1, .max_timestamp = INT64_MIN, .count = 2},
      {.count = 2},
      {.count = -1}};
  for (const proto::BatchHeaderFields& header : headers) {
    const int64_t offset = h_.log->next_offset();
    ASSERT_EQ(replicate(offset, 1, batch_with(header, std::to_string(offset))).error, ErrorCode::kNone) << offset;
  }
  const int64_t end = h_.log->next_offset();
  fill(end + 5);
  h_.lose_power();
  expect_end_after_crash(end + 5);
  h_.log->truncate(end);
  h_.run_truncation();
  EXPECT_EQ(test::compact(h_, h_.io.wall_ms()), end);
  h_.restart();
  EXPECT_EQ(follow().size(), headers.size());
  EXPECT_FALSE(h_.log->reader().first_unstable(end));
}

TEST_F(Replication, EpochsBeginAtTheSameOffsetsWhenTheyAreRebuiltAfterCompaction) {
  h_.config.compact_policy = true;
  h_.restart();
  for (const int32_t epoch : {1, 1, 2, 2, 2, 2, 2}) {
    replicate(h_.log->next_offset(), epoch, batch_with({.last_offset_delta = 1, .count = 2}, "key"));
  }
  h_.settle();
  h_.config.segment_bytes = 5000;
  h_.restart();
  ASSERT_EQ(test::compact(h_, h_.io.wall_ms()), 12);
  restart_with_epochs("");
  EXPECT_EQ(h_.log->end_of_epoch(0).end_offset, 0);
  EXPECT_EQ(h_.log->end_of_epoch(1).end_offset, 4);
}

TEST_F(Replication, AnOldMessageFormatIsNotReportedAsDamage) {
  std::vector<uint8_t> message = test::make_batch({});
  message[proto::kBatchMagicEnd - 1] = 1;
  EXPECT_EQ(replicate(0, 1, message).error, ErrorCode::kUnsupportedForMessageFormat);
  EXPECT_EQ(h_.log->next_offset(), 0);
}

TEST_F(Replication, FollowersGetANormalLogFromItsFile) {
  fill(2);
  EXPECT_EQ(h_.log->read_for_follower(0, 1000, true, true)->copy, nullptr);
  const int reads = h_.io.fs.reads;
  EXPECT_GT(h_.log->read_for_follower(1, 1000, true, true)->length, 0U);
  EXPECT_EQ(h_.io.fs.reads, reads);
  h_.restart();
  EXPECT_EQ(h_.log->read_for_follower(0, 1000, true, true)->copy, nullptr);
}

TEST_F(Replication, ASliceIsTrimmedToItsLastWholeBatch) {
  h_.config.segment_bytes = 1 << 20;
  h_.restart();
  fill(400);
  const auto size = static_cast<uint32_t>(test::make_batch({}).size());
  for (const int64_t offset : {0, 7, 200}) {
    for (uint32_t max_bytes = size; max_bytes < 190 * size; max_bytes += size - 1) {
      FileSlice slice = std::move(*h_.log->read_for_follower(offset, max_bytes, true, true));
      ASSERT_EQ(trim_to_whole_batches(h_.io.fs, slice), offset + (max_bytes / size));
      ASSERT_EQ(slice.length, max_bytes / size * size);
    }
  }
}

TEST_F(Replication, FollowersGetAPlaceholderForEachLostEpoch) {
  replicate(0, -1, placeholder(2));
  replicate(2, 1);
  replicate(3, -1, placeholder(6));
  restart_with_epochs("0\n3\n1 2\n2 5\n4 7\n");
  const std::string stored = h_.read_bytes(0, 1000);
  h_.log->begin_leader_epoch(5);
  EXPECT_EQ(follow(), (Spans{{0, 1, 0}, {2, 2, 1}, {3, 4, 1}, {5, 6, 2}, {7, 8, 4}}));
  EXPECT_EQ(h_.log->read_for_follower(6, 1000, true, true)->first_batch_offset, 3);
  EXPECT_EQ(h_.read_bytes(0, 1000), stored);
}

TEST_F(Replication, ACopiedBatchWithoutAnEpochIsPassedOnWithOne) {
  replicate(0, 1);
  replicate(1, -1, test::make_marker(7, 0, proto::ControlType::kAbort, 0));
  replicate(2, 1);
  h_.settle();
  h_.log->begin_leader_epoch(2);
  EXPECT_EQ(follow(), (Spans{{0, 0, 1}, {1, 1, 1}, {2, 2, 1}}));
}

TEST_F(Replication, FollowersGetNoEpochAboveTheCurrentOne) {
  replicate(0, 4);
  replicate(1, 5);
  h_.settle();
  h_.log->begin_leader_epoch(2);
  h_.append({}, 2);
  h_.settle();
  const Spans expected{{0, 0, 0}, {1, 1, 0}, {2, 2, 2}};
  EXPECT_EQ(follow(), expected);
  h_.lose_power();
  h_.start();
  h_.log->begin_leader_epoch(3);
  EXPECT_EQ(follow(), expected);
}

TEST_F(Replication, FollowersReachTheEndOfALogThatEndsInAGap) {
  fill(2);
  h_.stop();
  test::write_all(h_.partition("00000000000000000009.log"), "");
  test::write_all(h_.partition("00000000000000000009.accepted-gap"), "");
  h_.start();
  h_.log->begin_leader_epoch(2);
  EXPECT_EQ(follow(), (Spans{{0, 0, 1}, {1, 1, 1}, {2, 8, 1}}));
  EXPECT_EQ(h_.log->read_for_follower(2, 0, /*first_batch_whole=*/false, true)->length, 0U);
  h_.append({}, 2);
  h_.settle();
  EXPECT_EQ(follow(2), (Spans{{9, 9, 2}}));
}

TEST_F(Replication, GapMarkersStayAGapThroughACrashAndATruncation) {
  fill(2);
  std::vector<uint8_t> marker;
  append_placeholders(0, 5, LeaderEpochs(), marker, PlaceholderKind::kGapMarker);
  EXPECT_TRUE(replicate(2, 1, rest_of_gap_marker(proto::BatchView(marker), 2)).ends_in_gap);
  EXPECT_TRUE(replicate(5, 2, marker).ends_in_gap);
  EXPECT_FALSE(replicate(10, 2).ends_in_gap);
  h_.settle();
  expect_end_after_crash(11);
  EXPECT_EQ(h_.log->findings().gap_from(0), (OffsetRange{2, 10}));
  EXPECT_EQ(follow(3), (Spans{{3, 4, 1}, {5, 9, 2}, {10, 10, 2}}));
  h_.log->truncate(5);
  h_.run_truncation();
  EXPECT_EQ(h_.log->findings().gap_from(0), (OffsetRange{2, 5}));
}

TEST_F(Replication, RetentionPassesAGapOnlyWhenALaterSegmentExpires) {
  const int64_t later_ms = h_.io.wall_ms() + test::BatchSpec().timestamp;
  fill(2);
  std::vector<uint8_t> marker;
  append_placeholders(0, 3, LeaderEpochs(), marker, PlaceholderKind::kGapMarker);
  replicate(2, 1, marker);
  replicate(5, 1, test::make_batch({.timestamp = later_ms}));
  h_.settle();
  expect_end_after_crash(6);
  test::retain(*h_.storage, *h_.log, later_ms, 6);
  EXPECT_EQ(h_.log->findings().gap_from(0), (OffsetRange{2, 5}));
  test::retain(*h_.storage, *h_.log, later_ms + h_.config.retention_ms + 1, 6);
  EXPECT_GE(h_.log->log_start_offset(), 5);
}

TEST_F(Replication, ARepairLearnsWhereTheLogStarts) {
  fill(4);
  h_.log->set_log_start_offset(3);
  const auto markers = h_.log->mark_lacking(1, 1000);
  ASSERT_TRUE(markers);
  const proto::BatchView first(Bytes(markers->copy.get(), markers->length));
  EXPECT_TRUE(is_gap_marker(first));
  EXPECT_EQ(first.next_offset(), 3);
  EXPECT_FALSE(h_.log->mark_lacking(3, 1000));
}

TEST_F(Replication, AnOutdatedEpochFileIsRebuiltAfterACleanShutdown) {
  for (int64_t offset = 0; offset < 4; ++offset) replicate(offset, offset < 2 ? 1 : 3);
  restart_with_epochs("0\n1\n1 0\n");
  EXPECT_EQ(follow(), (Spans{{0, 0, 1}, {1, 1, 1}, {2, 2, 3}, {3, 3, 3}}));
  // The load does not notice an error before the last batches, so followers get the epochs of the file.
  restart_with_epochs("0\n2\n1 0\n3 1\n");
  EXPECT_EQ(follow(), (Spans{{0, 0, 1}, {1, 1, 3}, {2, 2, 3}, {3, 3, 3}}));
}

TEST_F(Replication, EpochsBeforeTheFirstListedOneAreTakenFromTheBatches) {
  const Spans expected{{0, 0, 1}, {1, 1, 1}, {2, 2, 2}, {3, 3, 3}, {4, 4, 3}, {5, 5, 3}, {6, 6, 4}, {7, 7, 4}};
  for (const auto& [first, last, epoch] : expected) replicate(first, epoch);
  for (const char* shortened : {"0\n2\n3 4\n4 6\n", "0\n2\n3 3\n4 6\n", "0\n1\n4 7\n"}) {
    restart_with_epochs(shortened);
    EXPECT_EQ(follow(), expected);
    EXPECT_EQ(test::read_all(h_.partition("leader-epoch-checkpoint")), "0\n4\n1 0\n2 2\n3 3\n4 6\n");
  }
}

TEST_F(Replication, AWrongEpochBelowTheFirstSegmentDoesNotSurviveRecovery) {
  h_.log->restart_at(21);
  h_.run_truncation();
  replicate(21, /*epoch=*/1);
  replicate(22, /*epoch=*/3);
  h_.settle();
  h_.lose_power();
  test::write_all(h_.partition("leader-epoch-checkpoint"), "0\n2\n1 21\n3 2\n");
  h_.start();
  ASSERT_EQ(h_.load_error, "");
  EXPECT_EQ(h_.log->epoch_of(21), 1);
  EXPECT_EQ(h_.log->end_of_epoch(1).end_offset, 22);
}

TEST_F(Replication, ARaisedEpochInTheFirstBatchDoesNotSurviveRecovery) {
  replicate(0, /*epoch=*/0);
  replicate(1, /*epoch=*/3);
  replicate(2, /*epoch=*/3);
  h_.settle();
  h_.crash();
  const std::string path = h_.partition("00000000000000000000.log");
  std::string bytes = test::read_all(path);
  bytes[proto::kBatchLengthEnd] = 4;
  test::write_all(path, bytes);
  std::filesystem::remove(h_.partition("leader-epoch-checkpoint"));
  h_.start();
  ASSERT_EQ(h_.load_error, "");
  EXPECT_EQ(h_.log->epoch_of(0), 0);
  EXPECT_EQ(h_.log->epoch_of(1), 3);
}

TEST_F(Replication, ATornLastLineOfTheEpochFileIsNotTrusted) {
  for (int64_t offset = 0; offset < 12; ++offset) replicate(offset, /*epoch=*/1);
  replicate(12, /*epoch=*/3);
  h_.settle();
  h_.lose_power();
  test::write_all(h_.partition("leader-epoch-checkpoint"), "0\n2\n1 0\n3 1");
  h_.start();
  ASSERT_EQ(h_.load_error, "");
  EXPECT_EQ(h_.log->epoch_of(11), 1);
  EXPECT_EQ(h_.log->end_of_epoch(1).end_offset, 12);
}

TEST_F(Replication, AnEmptyBatchTakesItsOffsets) {
  std::vector<uint8_t> empty = test::make_batch({.records = 4});
  empty.resize(proto::kBatchHeaderSize);
  store_be<int32_t>(&empty[proto::kBatchHeaderSize - sizeof(int32_t)], 0);
  proto::complete_rebuilt(empty, proto::Codec::kNone, -1, h_.io.wall_ms());
  EXPECT_EQ(replicate(3, 1, empty).bytes, empty.size());
  h_.settle();
  expect_end_after_crash(7);
}

TEST_F(Replication, GapsAboveTheRangeOfASegmentSurviveACrash) {
  constexpr int64_t kGap = int64_t{1} << 33;
  replicate(kGap);
  replicate(2 * kGap);
  h_.settle();
  EXPECT_EQ(h_.log->durable_end().offset, (2 * kGap) + 1);
  expect_end_after_crash((2 * kGap) + 1);
  EXPECT_EQ(proto::BatchView(as_bytes(h_.read_bytes(0, 1000))).base_offset(), kGap);
  h_.log->truncate(2 * kGap);
  h_.run_truncation();
  EXPECT_EQ(h_.log->next_offset(), kGap + 1);
}

TEST_F(Replication, AHoleInACompactedLogIsCutSoThatItIsFetchedAgain) {
  h_.config.compact_policy = true;
  fill(5);
  h_.lose_power();
  std::filesystem::resize_file(h_.partition("00000000000000000000.log"), test::make_batch({}).size());
  expect_end_after_crash(1);
}

TEST_F(Replication, AnEpochKeepsItsStartWhenItContinuesAfterOneWithoutRecords) {
  replicate(0, /*epoch=*/0);
  fill(3);
  h_.log->begin_leader_epoch(2);
  fill(4);
  EXPECT_EQ(h_.log->end_of_epoch(0).end_offset, 1);
  EXPECT_EQ(follow(), (Spans{{0, 0, 0}, {1, 1, 1}, {2, 2, 1}, {3, 3, 1}}));
}

TEST_F(Replication, AnEpochWithoutRecordsIsNotReportedAndIsDroppedAtOnce) {
  fill(2);
  h_.log->begin_leader_epoch(3);
  EXPECT_EQ(h_.log->latest_epoch(), 1);
  h_.log->truncate(2);
  EXPECT_FALSE(h_.log->truncating());
  EXPECT_EQ(h_.log->end_of_epoch(3).end_offset, -1);
}

TEST_F(Replication, ARolledBackWriteTakesItsEpochsAlong) {
  fill(1);
  h_.io.fs.room = 0;
  replicate(1, 1);
  replicate(2, 4);
  h_.settle();
  EXPECT_EQ(h_.log->next_offset(), 1);
  EXPECT_EQ(h_.log->end_of_epoch(1).end_offset, 1);
}

TEST_F(Replication, ATruncationWaitsForASyncAndRejectsOtherWork) {
  h_.io.auto_complete = false;
  fill(5);
  h_.log->truncate(1);
  h_.log->begin_leader_epoch(4);
  h_.run_truncation(100);
  EXPECT_TRUE(h_.log->truncating());
  EXPECT_EQ(replicate(5).error, ErrorCode::kKafkaStorageError);
  EXPECT_FALSE(h_.log->read(0, 1000, h_.log->written_end(), true));
  h_.io.auto_complete = true;
  h_.run_truncation();
  EXPECT_EQ(h_.log->durable_end().offset, 1);
  EXPECT_EQ(h_.log->epoch_of(1), 4);
}

TEST_F(Replication, ATruncationContinuesAfterAFullDiskAtAnyStep) {
  for (int room = 0; room < 25; ++room) {
    fill(8);
    h_.save_checkpoints();
    h_.io.fs.room = room;
    h_.log->truncate(2);
    h_.run_truncation(50);
    h_.io.fs.room.reset();
    h_.run_truncation();
    ASSERT_FALSE(h_.log->truncating() || h_.log->failed()) << room;
    expect_end_after_crash(2);
  }
  EXPECT_GT(h_.observer.suspensions, 5);
}

TEST_F(Replication, AFailedSyncDuringATruncationIsNotRepeated) {
  fill(5);
  h_.io.fs.sync_error = ENOSPC;
  const int syncs = h_.io.fs.syncs;
  h_.log->truncate(2);
  h_.run_truncation();
  h_.settle();
  EXPECT_EQ(h_.observer.failures, 1);
  EXPECT_EQ(h_.io.fs.syncs, syncs + 1);
  EXPECT_FALSE(h_.log->close());
}

TEST_F(Replication, AShutdownFinishesATruncationThatHasBegun) {
  fill(5);
  h_.io.holds_tasks = true;
  h_.log->truncate(2);
  h_.run_truncation(50);
  h_.io.holds_tasks = false;
  h_.restart();
  ASSERT_EQ(h_.load_error, "");
  EXPECT_EQ(h_.log->next_offset(), 2);
}

}  // namespace
}  // namespace pelton::storage::replication_test
