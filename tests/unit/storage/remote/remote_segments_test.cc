#include "storage/remote/remote_segments.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <utility>
#include <vector>

namespace pelton::storage::remote_segments_test {
namespace {

using History = std::vector<LeaderEpochEntry>;
using enum RemoteState;

RemoteSegment segment_of(uint64_t number, int64_t start, int64_t end, History epochs) {
  RemoteSegment segment{.id = Uuid::from_random(0, number), .start_offset = start, .end_offset = end, .size_bytes = 10};
  segment.epochs = std::move(epochs);
  return segment;
}

bool move_to(RemoteSegments& index, const RemoteSegment& segment, RemoteState state) {
  return index.apply({.id = segment.id, .state = state});
}

int32_t epoch_at(const History& history, int64_t offset) {
  int32_t epoch = -1;
  for (const LeaderEpochEntry& entry : history) epoch = entry.start_offset <= offset ? entry.epoch : epoch;
  return epoch;
}

TEST(RemoteSegments, OnlyFinishedCopiesCountAndStatesNeverGoBack) {
  RemoteSegments index;
  const RemoteSegment segment = segment_of(1, 0, 9, {{0, 0}});
  EXPECT_FALSE(move_to(index, segment, kCopyFinished));
  ASSERT_TRUE(index.apply(segment));
  EXPECT_TRUE(index.find(0, 5) == nullptr && index.finished_bytes() == 0 && index.unfinished().size() == 1);
  EXPECT_FALSE(move_to(index, segment, kDeleteFinished));
  ASSERT_TRUE(move_to(index, segment, kCopyFinished));
  EXPECT_FALSE(index.apply(segment) || move_to(index, segment, kCopyFinished));
  EXPECT_TRUE(index.find(0, 5) != nullptr && index.finished_bytes() == 10 && index.unfinished().empty());
  ASSERT_TRUE(move_to(index, segment, kDeleteStarted));
  EXPECT_FALSE(move_to(index, segment, kCopyFinished));
  EXPECT_TRUE(index.find(0, 5) == nullptr && index.finished_bytes() == 0);
  ASSERT_TRUE(move_to(index, segment, kDeleteFinished));
  EXPECT_TRUE(index.empty());

  const RemoteSegment failed = segment_of(2, 10, 19, {{0, 10}});
  ASSERT_TRUE(index.apply(failed) && move_to(index, failed, kDeleteStarted));
  EXPECT_EQ(index.deleted_end(), 10);
}

TEST(RemoteSegments, ASegmentThatEndsInAnotherHistoryIsNoCopy) {
  const History history{{0, 0}, {2, 5}};
  RemoteSegments index;
  for (const RemoteSegment& other : {segment_of(1, 0, 9, {{0, 0}}), segment_of(2, 0, 9, {{0, 0}, {1, 3}})})
    ASSERT_TRUE(index.apply(other) && move_to(index, other, kCopyFinished));
  EXPECT_EQ(index.covered_end(history, 0), 5);
  EXPECT_EQ(index.copied_end(history, 0), 0);
  const RemoteSegment own = segment_of(3, 0, 6, history);
  ASSERT_TRUE(index.apply(own) && move_to(index, own, kCopyFinished));
  EXPECT_EQ(index.copied_end(history, 0), 7);
  const RemoteSegment shorter = segment_of(4, 0, 2, {{0, 0}});
  ASSERT_TRUE(index.apply(shorter) && move_to(index, shorter, kCopyFinished));
  EXPECT_TRUE(index.find(0, 2)->id == shorter.id);
}

// The segments overlap, leave gaps, and come from two histories that diverge at offset 40. Epoch 1 has no records.
TEST(RemoteSegments, LookupsAgreeWithAScan) {
  const std::vector<History> histories{{{0, 0}, {1, 20}, {2, 20}, {3, 55}}, {{0, 0}, {2, 20}, {4, 40}, {5, 70}}};
  constexpr int64_t kEnd = 130;
  std::mt19937 random(1);
  for (int round = 0; round < 200; ++round) {
    RemoteSegments index;
    std::vector<RemoteSegment> finished;
    for (uint64_t number = random() % 12; number > 0; --number) {
      const auto start = static_cast<int64_t>(random() % 100);
      const auto segment =
          segment_of(number, start, start + static_cast<int64_t>(random() % 30), histories[random() % 2]);
      ASSERT_TRUE(index.apply(segment) && move_to(index, segment, kCopyFinished));
      if (random() % 4 > 0 || !move_to(index, segment, kDeleteStarted)) finished.push_back(segment);
    }
    const History& history = histories[random() % 2];
    const auto holds = [&](const RemoteSegment* segment, int64_t offset) {
      return segment != nullptr && offset >= segment->start_offset && offset <= segment->end_offset &&
             epoch_at(segment->epochs, offset) == epoch_at(history, offset);
    };
    int64_t highest = -1;
    int64_t next_held = -1;
    int64_t next_gap = kEnd;
    for (int64_t offset = kEnd; offset >= 0; --offset) {
      const bool held = std::ranges::any_of(finished, [&](const auto& segment) { return holds(&segment, offset); });
      (held ? next_held : next_gap) = offset;
      highest = std::max(highest, next_held);
      const RemoteSegment* found = index.find(history, offset);
      ASSERT_TRUE(held ? holds(found, offset) : found == nullptr) << round << " " << offset;
      const RemoteSegment* next = index.at_or_after(history, offset);
      ASSERT_TRUE(next_held >= 0 ? holds(next, next_held) : next == nullptr) << round << " " << offset;
      ASSERT_EQ(index.covered_end(history, offset), next_gap) << round << " " << offset;
    }
    ASSERT_EQ(index.highest_offset(history), highest) << round;
  }
}

}  // namespace
}  // namespace pelton::storage::remote_segments_test
