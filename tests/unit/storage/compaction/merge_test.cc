// Merging of small segments: the grouping, the result, and what may happen to the log meanwhile.
#include <gtest/gtest.h>

#include <cstdint>
#include <string>
#include <vector>

#include "storage/compaction/merge_groups.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_reader.h"
#include "storage/log/write/log_deletion.h"
#include "tests/unit/storage/compaction/keyed_log_fixture.h"
#include "tests/unit/storage/renaming_steps.h"

namespace pelton::storage::merge_test {
namespace {

using test::run_round;
using Groups = std::vector<MergeGroup>;

Groups groups_of(const std::vector<uint64_t>& sizes, uint32_t segment_bytes, uint32_t index_bytes = 10 << 20,
                 int64_t offsets_each = 1) {
  CompactionPlan plan;
  plan.segment_bytes = segment_bytes;
  plan.segment_index_bytes = index_bytes;
  plan.index_interval_bytes = 4096;
  for (uint64_t size : sizes) {
    int64_t base = static_cast<int64_t>(plan.segments.size()) * offsets_each;
    plan.segments.push_back({base, size, base + offsets_each});
  }
  return find_merge_groups(plan, plan.segments);
}

TEST(MergeGroups, FitTheSegmentItsIndexesAndItsOffsets) {
  EXPECT_EQ(groups_of({400, 600, 1, 999, 1000}, 1000), (Groups{{0, 2}, {2, 4}}));
  EXPECT_EQ(groups_of({4096, 4096, 4096, 4096}, 1 << 30, 24), (Groups{{0, 2}, {2, 4}}));
  EXPECT_EQ(groups_of({61, 61, 61, 61, 61}, 1 << 30, 10 << 20, int64_t{1} << 30), (Groups{{0, 2}, {2, 4}}));
}

TEST(MergeGroups, ALargeSegmentJoinsOnlyWhenItsSizeDoubles) {
  constexpr uint64_t kLarge = 10 << 20;
  EXPECT_EQ(groups_of({61, 61, kLarge, 61, 61}, 1 << 30), (Groups{{0, 2}, {3, 5}}));
  EXPECT_EQ(groups_of({kLarge, kLarge / 2, 61}, 1 << 30), Groups{});
  EXPECT_EQ(groups_of({kLarge, kLarge / 2, kLarge / 2}, 1 << 30), (Groups{{0, 3}}));
}

class MergeTest : public test::KeyedLogFixture {
 public:
  void configure(const LogConfig& config) {
    h.config = config;
    h.log->set_config(config);
  }
  void expect_merged(const Values& wanted) {
    EXPECT_EQ(count_files(".log"), 2U);
    EXPECT_EQ(count_files(".swap") + count_files(".cleaned"), 0U);
    EXPECT_EQ(values(), wanted);
  }
};

TEST_F(MergeTest, OneKeyOver500RollsLeavesTwoSegments) {
  for (int i = 0; i <= 500; ++i) put("k", std::to_string(i));
  int syncs = h.io.fs.syncs;
  compact();
  EXPECT_LT(h.io.fs.syncs - syncs, 10) << "the segments are merged before they are cleaned";
  expect_merged({{"k", "500"}});
  EXPECT_EQ(test::CommittedReader(*h.log, h.io.fs).fetches, 2);
  EXPECT_LT(h.log->size_bytes(), 200U) << "the empty headers of the old segments are gone";
  EXPECT_LE(count_files(".snapshot"), 2U);
  EXPECT_EQ(h.log->log_start_offset(), 0);
  EXPECT_FALSE(run_round(*h.storage, *h.log, time).was_due);
  for (int turn = 0; turn < 10'000 && !h.storage->deletions->idle(); ++turn) {
    h.io.time_ns += 1'000'000;
    h.turn();
  }
  EXPECT_LE(count_files(""), 10U);
  h.restart();
  expect_merged({{"k", "500"}});
}

TEST_F(MergeTest, MergedSegmentsAreMergedAgainWhileTheyFit) {
  LogConfig config = h.config;
  config.segment_bytes = 200;
  configure(config);
  for (int i = 0; i <= 40; ++i) put("k", std::to_string(i));
  compact();
  expect_merged({{"k", "40"}});
}

TEST_F(MergeTest, SegmentsThatAreAlreadyCleanNeedNoNewRecords) {
  put_distinct(30);
  Values before = values();
  h.log->compaction().set_clean_end(29);
  h.restart();
  compact();
  expect_merged(before);
  EXPECT_FALSE(run_round(*h.storage, *h.log, time).was_due);
}

TEST_F(MergeTest, ALargeCleanSegmentIsNotWrittenAgain) {
  put("large", std::string(2 << 20, 'x'));
  for (int round = 0; round < 3; ++round) {
    put_distinct(5);
    h.io.fs.written.clear();
    compact();
    EXPECT_EQ(std::ranges::count(h.io.fs.written, file(0) + kCleanedSuffix), 0);
    EXPECT_EQ(count_files(".log"), 3U);
  }
}

TEST_F(MergeTest, AStaleCleanedFileIsGoneBeforeASwapIsCommitted) {
  put("large", std::string(2 << 20, 'x'));
  put_distinct(4);
  h.log->compaction().set_clean_end(4);
  test::write_all(file(0) + kCleanedSuffix, "A startup that finds this file discards the .swap files after it.");
  auto between = [&](Compaction&) { EXPECT_EQ(count_files(".log.swap") * count_files(".cleaned"), 0U); };
  EXPECT_TRUE(run_round(*h.storage, *h.log, time, between).status);
  EXPECT_EQ(count_files(".log"), 3U);
}

TEST_F(MergeTest, TheUnchangedStartOfAChangedSegmentIsKept) {
  std::string large(5 << 20, 'x');
  append(test::keyed_batch("large", large, time));
  append(test::keyed_batch("k", "old", time));
  put("k", "new");
  put("last", "value");
  uint64_t size = h.log->size_bytes();
  compact();
  EXPECT_LT(h.log->size_bytes(), size);
  EXPECT_TRUE(values() == (Values{{"large", large}, {"k", "new"}, {"last", "value"}}));
}

TEST_F(MergeTest, ReadersSeeTheSameRecordsAtEveryStep) {
  put_distinct(3);
  put("aborted", "value", test::in_transaction(7, 0));
  put_distinct(20);
  end_transaction(7, proto::ControlType::kAbort);
  put_distinct(3);
  Values before = values();
  h.log->compaction().set_clean_end(h.log->next_offset() - 1);  // The aborted record stays, so readers need the index.
  auto pinned = h.log->read(1, 1 << 20, h.log->written_end(), true);
  ASSERT_TRUE(pinned);
  std::string old_bytes = test::read_all(file(1));
  EXPECT_TRUE(run_round(*h.storage, *h.log, time, [&](Compaction&) { EXPECT_EQ(values(), before); }).status);
  h.settle();
  expect_merged(before);
  std::vector<uint8_t> bytes(pinned->length);
  ASSERT_TRUE(h.io.fs.pread(pinned->file, bytes, pinned->position));
  EXPECT_EQ(std::string(bytes.begin(), bytes.end()), old_bytes);
  for (int64_t offset = 0; offset < h.log->next_offset(); ++offset) {
    EXPECT_EQ(proto::BatchView(as_bytes(h.read_bytes(offset, 1))).base_offset(), offset);
  }
}

TEST_F(MergeTest, AFetchSkipsEmptySegmentsAndAMergeRemovesThem) {
  put_distinct(8);
  h.stop();
  for (int64_t base : {0, 1, 3, 5, 6}) test::write_all(file(base), "");
  h.start();
  Values before = values();
  EXPECT_EQ(test::CommittedReader(*h.log, h.io.fs).fetches, 3);
  compact();
  expect_merged(before);
}

TEST_F(MergeTest, ALookupByTimeResumesInsideTheMergedSegment) {
  for (const char* key : {"k", "other", "k", "last"}) put(key, "value");
  auto first = h.log->reader().search_timestamp(0, h.log->written_end());
  ASSERT_TRUE(first && *first);
  compact();
  auto next = h.log->reader().search_timestamp(0, h.log->written_end(), (*first)->segment_end);
  ASSERT_TRUE(next && *next);
  EXPECT_EQ((*next)->run(TimestampSearch::kNoLimits, nullptr).value().value_or(TimestampOffset{}).offset, 1);
}

TEST_F(MergeTest, MergingDoesNotKeepExpiredRecordsForever) {
  LogConfig config = h.config;
  config.delete_policy = true;
  config.retention_ms = 400;
  configure(config);
  for (int i = 0; i < 100; ++i) {
    put_distinct(2);
    compact();
    while (test::retain(*h.storage, *h.log, time, h.log->next_offset()) > 0) h.settle();
    EXPECT_LE(count_files(".log"), 7U);
    // The records are 10 ms apart, and a merge may keep one for 1/4 of retention.ms longer.
    EXPECT_LE(values().size(), 51U);
    EXPECT_GE(values().size(), std::min<size_t>(h.log->next_offset(), 40));
  }
}

TEST_F(MergeTest, RetentionMayRunAtEveryStep) {
  bool reached = true;
  for (int at = 0; reached; ++at) {
    int64_t start = h.log->next_offset() + 2;
    put_distinct(6);
    h.log->compaction().set_clean_end(h.log->next_offset() - 1);
    int step = 0;
    auto between = [&](Compaction&) {
      if (step++ < at) return;
      h.log->set_log_start_offset(start);
      test::retain(*h.storage, *h.log, time, h.log->next_offset());
    };
    ASSERT_TRUE(run_round(*h.storage, *h.log, time, between).status) << at;
    reached = step > at;
    if (!reached) break;
    EXPECT_EQ(count_files(".swap") + count_files(".cleaned"), 0U) << at;
    h.restart();
    ASSERT_EQ(values().size(), 4U) << at;
  }
}

TEST_F(MergeTest, AFullDiskAtEveryStepOnlyDelaysTheMerge) {
  for (int room = 0, refused = -1; refused < h.io.fs.refused; ++room) {
    refused = h.io.fs.refused;
    put_distinct(3);
    Values before = values();
    h.log->compaction().set_clean_end(h.log->next_offset() - 1);
    h.io.fs.room = room;
    run_round(*h.storage, *h.log, time);
    h.io.fs.room.reset();
    ASSERT_EQ(values(), before) << room;
    for (int round = 0; round < 2; ++round) run_round(*h.storage, *h.log, time);
    h.settle();
    expect_merged(before);
  }
  EXPECT_GT(h.io.fs.refused, 10);
}

TEST_F(MergeTest, AFailedSyncReplacesNothing) {
  put_distinct(5);
  h.log->compaction().set_clean_end(4);
  h.io.fs.sync_error = EIO;
  int syncs = h.io.fs.syncs;
  bool reported = false;
  EXPECT_FALSE(run_round(*h.storage, *h.log, time, [&](Compaction& round) { reported = round.sync_failed(); }).status);
  EXPECT_TRUE(reported);
  EXPECT_EQ(h.io.fs.syncs, syncs + 1);
  EXPECT_EQ(count_files(".log"), 5U);
  EXPECT_EQ(count_files(".swap") + count_files(".cleaned"), 0U);
}

TEST_F(MergeTest, ATruncatedSwapFileReplacesNothing) {
  put_distinct(3);
  h.stop();
  test::write_all(file(0) + kSwapSuffix, test::read_all(file(0)) + test::read_all(file(1)).substr(0, 30));
  h.start();
  EXPECT_NE(h.load_error, "");
  EXPECT_EQ(count_files(".log"), 3U);
}

}  // namespace
}  // namespace pelton::storage::merge_test
