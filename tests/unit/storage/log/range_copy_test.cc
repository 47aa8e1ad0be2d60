// Tests which batches of another replica may replace a missing or damaged range.
#include "storage/log/repair/range_copy.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <initializer_list>
#include <vector>

#include "proto/records/batch_builder.h"
#include "storage/format/placeholders.h"

namespace pelton::storage::range_copy_test {
namespace {

using enum CopyProgress;

std::vector<uint8_t> batches_at(std::initializer_list<int64_t> offsets, int32_t epoch = 0) {
  std::vector<uint8_t> all;
  for (const int64_t offset : offsets) {
    proto::BatchBuilder builder(proto::BatchOptions{});
    builder.append(0, as_bytes("key"), as_bytes("value"));
    std::vector<uint8_t> batch;
    EXPECT_TRUE(builder.build(batch));
    proto::set_base_offset(batch, offset);
    proto::set_partition_leader_epoch(batch, epoch);
    all.insert(all.end(), batch.begin(), batch.end());
  }
  return all;
}

RangeCopy damaged(size_t lost_batches, bool compacted = false) {
  return RangeCopy({.offsets = {4, 7},
                    .min_base_offset = 4,
                    .lost_bytes = lost_batches * batches_at({0}).size(),
                    .compacted = compacted});
}

RangeCopy missing(bool compacted, bool dense_after) {
  return RangeCopy({.offsets = {4, 7},
                    .min_base_offset = 4,
                    .segment_bytes = 1000,
                    .may_skip = true,
                    .compacted = compacted,
                    .dense_after = dense_after});
}

TEST(RangeCopy, TheNextReplicaContinuesAtACorruptBatch) {
  RangeCopy copy = damaged(3);
  std::vector<uint8_t> first = batches_at({4, 5});
  first.back() ^= 1;
  EXPECT_EQ(copy.take(first, {}), kLacks);
  copy.end_source();
  EXPECT_EQ(copy.next_offset(), 5);
  EXPECT_EQ(copy.take(batches_at({5, 6, 7}), {}), kComplete);
  EXPECT_EQ(copy.release_batches(), batches_at({4, 5, 6}));
}

TEST(RangeCopy, RejectsWrongOffsetsEpochsAndPlaceholders) {
  EXPECT_EQ(damaged(3).take(batches_at({4, 4, 5, 6}), {}), kLacks);
  EXPECT_EQ(damaged(3).take(batches_at({4, 6, 7}), {}), kLacks);
  EXPECT_EQ(damaged(3).take(batches_at({4, 5, 6}, 1), {}), kDiffers);
  for (const PlaceholderKind kind : {PlaceholderKind::kLost, PlaceholderKind::kGapMarker}) {
    std::vector<uint8_t> empty;
    append_placeholders(4, 7, {}, empty, kind);
    EXPECT_EQ(damaged(3).take(empty, {}), kLacks);
    EXPECT_EQ(missing(false, true).take(empty, {}), kLacks);
  }
}

TEST(RangeCopy, GivesUpOnlyWhatPrecedesTheRecordsOfAReplica) {
  std::vector<uint8_t> marker;
  append_placeholders(4, 5, {}, marker, PlaceholderKind::kGapMarker);
  RangeCopy copy = damaged(3);
  EXPECT_EQ(copy.take(marker, {}), kLacks);
  EXPECT_EQ(copy.resume_offset(), 5);
  copy.end_source();
  copy.give_up(5, {});
  EXPECT_FALSE(copy.complete());
  std::vector<uint8_t> lost;
  append_placeholders(4, 5, {}, lost);
  EXPECT_EQ(copy.release_batches(), lost);
  EXPECT_EQ(copy.take(batches_at({5, 6, 7}), {}), kComplete);
  EXPECT_EQ(copy.release_batches(), batches_at({5, 6}));
}

TEST(RangeCopy, AMarkerForTheWholeRangePromisesNoRecord) {
  std::vector<uint8_t> marker;
  append_placeholders(4, 7, {}, marker, PlaceholderKind::kGapMarker);
  RangeCopy copy = damaged(3);
  EXPECT_EQ(copy.take(marker, {}), kLacks);
  EXPECT_FALSE(copy.resume_offset());
}

TEST(RangeCopy, ACompactedRangeMustHaveTheLostSize) {
  EXPECT_EQ(damaged(2, true).take(batches_at({4, 5, 9}), {}), kComplete);
  EXPECT_EQ(damaged(2, true).take(batches_at({4, 5, 6}), {}), kDiffers);
  RangeCopy copy = damaged(2, true);
  EXPECT_EQ(copy.take(batches_at({4, 9}), {}), kDiffers);
  copy.end_source();
  EXPECT_EQ(copy.size(), 0U);
}

TEST(RangeCopy, TheLastRangeOfASegmentMustReachItsEnd) {
  const RangeCopy::Target target{.offsets = {4, 7},
                                 .min_base_offset = 4,
                                 .lost_bytes = batches_at({4, 6}).size(),
                                 .compacted = true,
                                 .ends_segment = true};
  EXPECT_EQ(RangeCopy(target).take(batches_at({4, 5, 9}), {}), kDiffers);
  EXPECT_EQ(RangeCopy(target).take(batches_at({4, 6}), {}), kComplete);
}

TEST(RangeCopy, CompactedSegmentsReturnOnlyIfNothingWasRemoved) {
  EXPECT_EQ(missing(true, true).take(batches_at({4, 5, 6}), {}), kComplete);
  EXPECT_EQ(missing(true, true).take(batches_at({4, 6}), {}), kDiffers);
  EXPECT_EQ(missing(true, false).take(batches_at({4, 5, 6}), {}), kDiffers);
}

}  // namespace
}  // namespace pelton::storage::range_copy_test
