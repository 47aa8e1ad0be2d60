// Recovery from a resume point: what it reads, what it builds, and when it must not trust the point.
#include "storage/format/resume_point.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "storage/log/core/active_producers.h"
#include "storage/log/core/log_findings.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/segment/loss_marker.h"
#include "storage/segment/stored_points.h"
#include "tests/unit/storage/harness.h"
#include "tests/unit/storage/log/damaged_logs.h"

namespace pelton::storage::resume_point_test {
namespace {

using test::Harness;
using test::read_all;
using test::write_all;

constexpr uint64_t kDistance = 64 << 10;
constexpr int kBatches = 2000;
// The inspection and the scan each read what follows the point, and the scan of a replica checks the headers too.
constexpr uint64_t kResumedBytes = 4 * kDistance;
constexpr uint64_t kLogBytes = uint64_t{kBatches} * 800;

// Every 10 batches are one transaction of one of 3 producers, and every other transaction is aborted.
void fill(Harness& h, int batches = kBatches) {
  for (int i = 0; i < batches; ++i) {
    const int64_t offset = h.log->next_offset();
    const int64_t transaction = offset / 10;
    const auto producer_epoch = static_cast<int16_t>(transaction);
    const auto leader_epoch = static_cast<int32_t>(offset / 300);
    const auto outcome = transaction % 2 == 0 ? proto::ControlType::kAbort : proto::ControlType::kCommit;
    const AppendResult result = offset % 10 == 9
                                    ? h.append_bytes(test::make_marker(transaction % 3, producer_epoch, outcome, 0),
                                                     leader_epoch, AppendOrigin::kCoordinator)
                                    : h.append({.value_bytes = 1000,
                                                .timestamp = test::kFirstTimestamp + offset,
                                                .producer_id = transaction % 3,
                                                .producer_epoch = producer_epoch,
                                                .sequence = static_cast<int32_t>(offset % 10),
                                                .transactional = true},
                                               leader_epoch);
    ASSERT_EQ(result.error, proto::ErrorCode::kNone);
    if (i % 7 == 0) h.settle();
  }
  for (int i = 0; i < 5; ++i) h.settle();
}

// Returns the number of bytes that the load has read.
uint64_t start(Harness& h) {
  h.io.fs.bytes_read = 0;
  h.start();
  return h.io.fs.bytes_read;
}

bool has_point(const Harness& h) { return std::filesystem::exists(h.partition(kResumePoint)); }

ResumePoint stored_point(const Harness& h) {
  return decode_resume_point(as_bytes(read_all(h.partition(kResumePoint)))).value_or(ResumePoint());
}

void flip_byte(const std::string& path, uint64_t position) {
  std::string bytes = read_all(path);
  bytes.at(position) = static_cast<char>(bytes.at(position) ^ 1);
  write_all(path, bytes);
}

// Continues and closes both logs, and returns the names of the files that `resumed` lacks or has with other contents.
std::string differing_files(Harness& resumed, Harness& scanned) {
  for (Harness* each : {&resumed, &scanned}) {
    fill(*each, 5);
    each->stop();
    EXPECT_TRUE(invalidate_resume_point(each->io.fs, each->partition("")));
  }
  const std::map<std::string, std::string> found = test::partition_contents(resumed);
  std::string names;
  for (const auto& [name, bytes] : test::partition_contents(scanned)) {
    if (!found.contains(name) || found.at(name) != bytes) names += name + " ";
  }
  return names;
}

class ResumePointTest : public testing::TestWithParam<bool> {
 protected:
  [[nodiscard]] static LogConfig config(int32_t segment_bytes = 1 << 30) {
    return {.segment_bytes = segment_bytes,
            .index_interval_bytes = 500,
            .resume_point_bytes = kDistance,
            .replicated = GetParam()};
  }

  Harness h_{config()};
};

INSTANTIATE_TEST_SUITE_P(SingleAndReplicated, ResumePointTest, testing::Bool());

// Neither log has a checkpoint, so the other one is scanned from its first batch.
TEST_P(ResumePointTest, RecoveryReadsLittleAndBuildsWhatAFullScanBuilds) {
  for (const int32_t segment_bytes : {1 << 30, 300'000, 20'000}) {
    Harness resumed(config(segment_bytes));
    Harness scanned(config(segment_bytes));
    for (Harness* each : {&resumed, &scanned}) {
      fill(*each, kBatches - 5);
      each->lose_power();
      std::filesystem::remove(each->partition("leader-epoch-checkpoint"));
    }
    std::filesystem::remove(scanned.partition(kResumePoint));
    EXPECT_GT(start(scanned), kLogBytes);
    // The load of a replica reads the end of every segment.
    EXPECT_LT(start(resumed), kResumedBytes + (GetParam() ? 8192 * kLogBytes / segment_bytes : 0)) << segment_bytes;
    ASSERT_EQ(resumed.load_error, "");
    EXPECT_EQ(encode_producer_snapshot(resumed.log->producers().map()),
              encode_producer_snapshot(scanned.log->producers().map()));
    EXPECT_EQ(differing_files(resumed, scanned), "") << segment_bytes;
  }
}

TEST_P(ResumePointTest, ASecondCrashDoesNotRepeatAFullScan) {
  fill(h_);
  h_.crash();
  std::filesystem::remove(h_.partition(kResumePoint));
  EXPECT_GT(start(h_), kLogBytes);
  h_.crash();
  EXPECT_LT(start(h_), kDistance);
  EXPECT_EQ(h_.log->next_offset(), kBatches);
}

TEST_P(ResumePointTest, OnlySyncedBatchesAreSkipped) {
  h_.config.flush_messages = kFlushNever;
  h_.log->set_config(h_.config);
  fill(h_);
  EXPECT_FALSE(has_point(h_));
  h_.log->request_sync();
  fill(h_, 500);
  EXPECT_LE(stored_point(h_).offset, h_.log->synced_end().offset);
  EXPECT_GT(stored_point(h_).position + kDistance + 2000, h_.log->synced_end().position);

  h_.restart();
  fill(h_, 1);
  h_.crash();
  EXPECT_LT(start(h_), kDistance) << "the shutdown has synced the rest";
}

TEST_P(ResumePointTest, AShortenedSegmentIsNoticed) {
  for (const int64_t distance : {-100, 0, 100}) {
    Harness cut(config());
    fill(cut);
    cut.crash();
    std::filesystem::resize_file(test::file_of(cut, 0, kLogSuffix), stored_point(cut).position + distance);
    cut.start();
    EXPECT_NE(cut.load_error.find("was on stable storage"), std::string::npos) << distance << cut.load_error;
  }
}

TEST_P(ResumePointTest, ATornTailIsTruncated) {
  fill(h_);
  h_.crash();
  const std::string path = test::file_of(h_, 0, kLogSuffix);
  const std::string intact = read_all(path);
  write_all(path, intact + intact.substr(0, 500));
  EXPECT_LT(start(h_), kResumedBytes);
  EXPECT_EQ(h_.log->next_offset(), kBatches);
  EXPECT_EQ(std::filesystem::file_size(path), intact.size());
}

TEST_P(ResumePointTest, EverythingIsScannedIfTheFilesAreInDoubt) {
  const auto flip_last = [](Harness& h, size_t index) {
    flip_byte(test::file_of(h, 0, Segment::kIndexSuffixes.at(index)), stored_point(h).indexes.at(index).stored.end - 1);
  };
  const std::vector<std::function<void(Harness&)>> doubts = {
      [](Harness& h) { flip_byte(h.partition(kResumePoint), 30); },
      [&](Harness& h) { flip_last(h, 0); },
      [&](Harness& h) { flip_last(h, 1); },
      [&](Harness& h) { flip_last(h, 2); },
      [](Harness& h) { std::filesystem::remove(test::file_of(h, 0, kOffsetIndexSuffix)); },
      [](Harness& h) { ASSERT_TRUE(accept_any_loss(h.io.fs, h.partition(""))); },
      [](Harness& h) { write_all(test::file_of(h, 0, kReplaySuffix), ""); },
      [](Harness& h) { h.log->note_failed_sync(); },
  };
  for (size_t i = 0; i < doubts.size(); ++i) {
    Harness doubted(config());
    fill(doubted);
    doubts[i](doubted);
    doubted.crash();
    EXPECT_GT(start(doubted), kLogBytes) << i;
    ASSERT_EQ(doubted.load_error, "") << i;
    EXPECT_EQ(doubted.log->next_offset(), kBatches) << i;
  }
}

TEST_P(ResumePointTest, DamageAfterThePointIsFoundAsWithoutOne) {
  fill(h_);
  h_.crash();
  flip_byte(test::file_of(h_, 0, kLogSuffix), stored_point(h_).position + proto::kBatchHeaderSize + 5);
  h_.start();
  if (GetParam()) {
    ASSERT_EQ(h_.load_error, "");
    EXPECT_EQ(h_.log->findings().damage().size(), 1U);
    EXPECT_FALSE(has_point(h_));
  } else {
    EXPECT_NE(h_.load_error.find("are not valid batches"), std::string::npos) << h_.load_error;
  }
}

TEST_P(ResumePointTest, ATruncationRemovesThePointBeforeItCuts) {
  fill(h_);
  const std::string path = test::file_of(h_, 0, kLogSuffix);
  const uint64_t size = std::filesystem::file_size(path);
  const int64_t old_point = stored_point(h_).offset;
  h_.log->truncate(1000);
  while (h_.log->truncating()) {
    h_.run_truncation(1);
    ASSERT_TRUE(std::filesystem::file_size(path) == size || stored_point(h_).offset != old_point);
  }
  h_.crash();
  EXPECT_LT(start(h_), kDistance);
  EXPECT_EQ(h_.log->next_offset(), 1000);
}

// The cuts lie after the newest point, before it, and before the previous one. Only a replica keeps that one.
TEST_P(ResumePointTest, ATruncationStartsAtAPointAndBuildsWhatAFullScanBuilds) {
  for (const int64_t distance : {1, 0, -5, -200}) {
    Harness resumed(config());
    Harness scanned(config());
    fill(resumed);
    fill(scanned);
    const int64_t end = stored_point(resumed).offset + distance;
    ASSERT_LT(end, kBatches);
    ASSERT_TRUE(invalidate_resume_point(scanned.io.fs, scanned.partition("")));
    for (Harness* each : {&resumed, &scanned}) {
      each->io.fs.reads = 0;
      each->log->truncate(end);
      each->run_truncation();
      ASSERT_EQ(each->log->next_offset(), end);
    }
    const bool has_point = distance >= 0 || (GetParam() && distance == -5);
    EXPECT_EQ(resumed.io.fs.reads < scanned.io.fs.reads / 4, has_point) << distance;
    EXPECT_EQ(encode_producer_snapshot(resumed.log->producers().map()),
              encode_producer_snapshot(scanned.log->producers().map()));
    for (Harness* each : {&resumed, &scanned}) {
      each->crash();
      each->start();
    }
    EXPECT_EQ(differing_files(resumed, scanned), "") << distance;
  }
}

TEST_P(ResumePointTest, LostEpochsAreFoundFromThePointOfAnEarlierSegment) {
  fill(h_);
  h_.log->truncate(kBatches - 1);
  h_.run_truncation();
  h_.append({}, /*epoch=*/9);
  for (int i = 0; i < 5; ++i) h_.settle();
  h_.save_checkpoints();
  ASSERT_EQ(stored_point(h_).segment_base, 0);
  h_.crash();
  write_all(h_.partition("leader-epoch-checkpoint"), "");
  h_.io.fs.reads = 0;
  h_.start();
  EXPECT_LT(h_.io.fs.reads, 100);
  EXPECT_EQ(h_.log->end_of_epoch(0).end_offset, 300);
  EXPECT_EQ(h_.log->end_of_epoch(5).end_offset, 1800);
  EXPECT_EQ(h_.log->end_of_epoch(6).end_offset, kBatches - 1);
  EXPECT_EQ(h_.log->latest_epoch(), 9);
}

TEST_P(ResumePointTest, APreviousPointIsVoidWithoutTheNewest) {
  fill(h_);
  h_.crash();
  EXPECT_EQ(std::filesystem::exists(h_.partition(kPreviousResumePoint)), GetParam());
  std::filesystem::remove(h_.partition(kResumePoint));
  EXPECT_GT(start(h_), kLogBytes);
  EXPECT_FALSE(std::filesystem::exists(h_.partition(kPreviousResumePoint)));
}

// The checkpoint names the base offset of the new segment, although the files of the roll are not durable yet.
TEST_P(ResumePointTest, ARollAtTheRecoveryPointIsRecoveredFromThePoint) {
  Harness scanned(config());
  for (Harness* each : {&h_, &scanned}) {
    fill(*each);
    each->save_checkpoints();
    each->log->set_config(config(/*segment_bytes=*/2000));
    fill(*each, 1);
    ASSERT_EQ(each->log->written_end().segment_base, kBatches);
    each->lose_power();
    write_all(test::file_of(*each, kBatches, kSnapshotSuffix), "");
  }
  std::filesystem::remove(scanned.partition(kResumePoint));
  std::filesystem::remove(scanned.dir / "data/recovery-point-offset-checkpoint");
  EXPECT_GT(start(scanned), kLogBytes);
  h_.io.fs.reads = 0;
  EXPECT_LT(start(h_), kResumedBytes);
  EXPECT_LT(h_.io.fs.reads, 200);
  ASSERT_EQ(h_.load_error, "");
  EXPECT_EQ(differing_files(h_, scanned), "");
}

TEST(HeaderWalk, OnlyALongWalkOverSmallBatchesLoadsAhead) {
  for (const size_t value_bytes : {16'000, 200'000}) {
    Harness h;
    for (size_t size = 0; size < 8'000'000; size += value_bytes) h.append({.value_bytes = value_bytes});
    h.settle();
    const FileSlice slice = h.log->read(0, 1, h.log->written_end(), true).value();
    const uint64_t size = h.log->written_end().position;
    HeaderReader headers(h.io.fs, slice.file, 0, size);
    h.io.fs.loads.clear();
    for (int i = 0; i < 5; ++i) ASSERT_EQ(headers.next(), ReadStep::kBatch);
    EXPECT_TRUE(h.io.fs.loads.empty());
    int cold_reads = 0;
    while (headers.next() == ReadStep::kBatch) {
      const std::vector<FileRange>& loads = h.io.fs.loads;
      if (loads.empty() || loads.back().position + loads.back().length <= headers.position()) ++cold_reads;
    }
    EXPECT_LT(h.io.fs.loads.size(), value_bytes == 16'000 ? 10U : 1U);
    EXPECT_LT(cold_reads, value_bytes == 16'000 ? 5 : 40);
  }
}

TEST_P(ResumePointTest, AFailedSyncOfThePointFailsTheLog) {
  h_.io.auto_complete = false;
  for (int i = 0; i < 1000 && !h_.log->failed(); ++i) {
    h_.append({.value_bytes = 1000});
    h_.turn();
    while (!h_.io.started.empty()) h_.io.end(h_.io.fs.paths[h_.io.started.front().file].ends_with(".tmp") ? -EIO : 0);
  }
  EXPECT_TRUE(h_.log->failed());
  EXPECT_TRUE(h_.log->sync_has_failed());
  EXPECT_FALSE(has_point(h_));
  h_.io.auto_complete = true;
}

TEST_P(ResumePointTest, AFullDiskCostsOnlyThePoint) {
  h_.io.fs.full = h_.partition(kResumePoint);
  fill(h_, 200);
  EXPECT_GT(h_.io.fs.refused, 0);
  EXPECT_EQ(h_.observer.failures + h_.observer.suspensions, 0);
  h_.io.fs.full.clear();
  fill(h_, 200);
  EXPECT_GT(stored_point(h_).offset, 200);
}

TEST_P(ResumePointTest, ManyProducersSpaceThePointsFurtherApart) {
  for (int64_t id = 0; id < 4 * 4096; ++id) h_.append({.producer_id = id, .producer_epoch = 0, .sequence = 0});
  for (int i = 0; i < 5; ++i) h_.settle();
  h_.io.fs.written.clear();
  for (int i = 0; i < kBatches; ++i) {
    h_.append({.value_bytes = 1000});
    h_.settle();
  }
  const auto points = std::ranges::count(h_.io.fs.written, h_.partition(kResumePoint) + ".tmp");
  EXPECT_NEAR(static_cast<double>(points), static_cast<double>(kBatches) * 1070 / (4 * kDistance), 1);
}

TEST(ResumePointFormat, EveryChangedOrMissingByteIsRefused) {
  ResumePoint point{.offset = 9, .segment_base = 3, .epochs = {{1, 3}}, .producer_snapshot = {1, 2, 3}};
  point.aborts_checksums = {{3, 100, 5}};
  point.indexes[1] = {{4, 12, 77}, {5, 6}};
  std::vector<uint8_t> bytes = encode_resume_point(point);
  EXPECT_EQ(encode_resume_point(decode_resume_point(bytes).value_or(ResumePoint())), bytes);
  for (size_t i = 0; i < bytes.size(); ++i) {
    EXPECT_FALSE(decode_resume_point(Bytes(bytes).first(i))) << i;
    bytes[i] ^= 0x40;
    EXPECT_FALSE(decode_resume_point(bytes)) << i;
    bytes[i] ^= 0x40;
  }
}

}  // namespace
}  // namespace pelton::storage::resume_point_test
