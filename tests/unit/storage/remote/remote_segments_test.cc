#include "storage/remote/remote_segments.h"

#include <gtest/gtest.h>

#include <algorithm>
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
  EXPECT_EQ(index.follow(history, {}).copied, 5);
  EXPECT_EQ(index.follow(history, {.whole_only = true}).copied, 0);
  const RemoteSegment own = segment_of(3, 0, 6, history);
  ASSERT_TRUE(index.apply(own) && move_to(index, own, kCopyFinished));
  EXPECT_EQ(index.follow(history, {.whole_only = true}).copied, 7);
  EXPECT_TRUE(index.find(history, 0)->id == own.id) << "confirmations and reads use the copy that the leader counts";
  const RemoteSegment shorter = segment_of(4, 0, 2, {{0, 0}});
  ASSERT_TRUE(index.apply(shorter) && move_to(index, shorter, kCopyFinished));
  EXPECT_TRUE(index.find(0, 2)->id == shorter.id);
}

constexpr int64_t kEnd = 4;

bool holds(const RemoteSegment& copy, const History& history, int64_t offset) {
  return copy.state == kCopyFinished && offset >= copy.start_offset && offset <= copy.end_offset &&
         epoch_at(copy.epochs, offset) == epoch_at(history, offset);
}

// States the rules offset by offset, and returns the first one that is broken, or null.
const char* broken_rule(const std::vector<RemoteSegment>& copies, const RemoteSegments& index, const History& history) {
  const auto is_whole = [&](const RemoteSegment& copy) { return holds(copy, history, copy.end_offset); };
  const auto is_held = [&](int64_t offset, bool whole_only) {
    return std::ranges::any_of(
        copies, [&](const auto& copy) { return holds(copy, history, offset) && (!whole_only || is_whole(copy)); });
  };
  int64_t highest = -1;
  int64_t next_held = INT64_MAX;
  for (int64_t from = kEnd; from >= 0; --from) {
    if (is_held(from, false)) next_held = from;
    if (is_held(from, false)) highest = std::max(highest, from);
    const auto [copy, begin, end] = index.link_from(history, from);
    if (begin != next_held || (copy == nullptr) != (highest < 0)) return "a hole ends at the next offset with a copy";
    if (index.find(history, from) != (begin == from ? copy : nullptr)) return "a reader gets the link's copy";
    if (copy != nullptr) {
      if (end <= begin || !holds(*copy, history, begin) || !holds(*copy, history, end - 1) ||
          holds(*copy, history, end)) {
        return "a link ends where its copy ends or leaves the history";
      }
      if (is_whole(*copy) != is_held(begin, true)) return "a copy that ends in the history is preferred";
    }
    for (const bool whole_only : {false, true}) {
      int64_t lacking = from;
      while (is_held(lacking, whole_only)) ++lacking;
      for (int64_t limit = from; limit <= kEnd; ++limit) {
        const ChainEnds ends = index.follow(history, {.from = from, .whole_only = whole_only, .durable_end = limit});
        if (ends.copied != lacking) return "the next upload is the first offset without a copy";
        int64_t reached = from;
        while (reached < lacking && index.link_from(history, reached).end <= limit)
          reached = index.link_from(history, reached).end;
        if (ends.deletable != reached || reached > lacking) return "the links that the log has reached are deletable";
        const int64_t stop = index.follow(history, {.from = from, .last = limit, .whole_only = whole_only}).copied;
        if (stop != (lacking > limit && reached <= limit ? index.link_from(history, reached).end : lacking))
          return "a walk stops with the link that holds its last offset";
      }
    }
  }
  return index.highest_offset(history) == highest ? nullptr : "the highest offset has a copy";
}

// Tries every set of up to 3 copies of offsets 0 to 3, each from any history and in any state, for each history.
TEST(RemoteSegments, EverySmallArrangementKeepsTheRules) {
  // Unclean elections have begun epochs 3 and 4, and epoch 1 has no records.
  const std::vector<History> histories{{{0, 0}, {1, 2}, {2, 2}}, {{0, 0}, {3, 1}}, {{0, 0}, {2, 2}, {4, 3}}};
  std::vector<RemoteSegment> all;
  for (int64_t start = 0; start < kEnd; ++start) {
    for (int64_t end = start; end < kEnd; ++end) {
      for (const History& history : histories) {
        for (const RemoteState state : {kCopyStarted, kCopyFinished, kDeleteStarted})
          all.emplace_back(segment_of(all.size() << 16, start, end, history)).state = state;
      }
    }
  }
  std::vector<RemoteSegment> copies;
  const auto check_and_add = [&](const auto& self, size_t first) -> void {
    RemoteSegments index;
    for (const RemoteSegment& copy : copies) {
      RemoteSegment started = copy;
      started.state = kCopyStarted;
      ASSERT_TRUE(index.apply(started) && (copy.state == kCopyStarted || move_to(index, copy, kCopyFinished)));
      ASSERT_TRUE(copy.state != kDeleteStarted || move_to(index, copy, kDeleteStarted));
    }
    for (const History& history : histories) ASSERT_STREQ(broken_rule(copies, index, history), nullptr);
    for (size_t next = first; next < all.size() && copies.size() < 3 && !HasFailure(); ++next) {
      SCOPED_TRACE(next);
      copies.push_back(all[next]);
      self(self, next + 1);
      copies.pop_back();
    }
  };
  check_and_add(check_and_add, 0);
}

}  // namespace
}  // namespace pelton::storage::remote_segments_test
