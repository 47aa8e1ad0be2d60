#include "storage/remote/history_choice.h"

#include <gtest/gtest.h>

#include <deque>
#include <vector>

#include "storage/remote/owner_record.h"

namespace pelton::storage::history_choice_test {
namespace {

// A segment is identified by the time of its upload. A gap has time 0.
using Times = std::vector<int64_t>;

struct HistoryChoiceTest : testing::Test {
  RemoteSegment& upload(uint8_t time_ms, int64_t start, int64_t end, int32_t epoch = 0) {
    RemoteSegment& segment = stored.emplace_back();
    segment.id.bytes[0] = time_ms;
    segment.start_offset = start;
    segment.end_offset = end - 1;
    segment.event_timestamp_ms = time_ms;
    segment.epochs = {{epoch, start}};
    return segment;
  }

  void list(const RemoteSegment& segment) {
    before.segments.push_back({BackupSegment::tag_of(segment.id), segment.end_offset + 1});
    before.latest_epoch = history.back();
  }

  Times choose() {
    const HistoryChoice choice({.time_ms = 100, .started_ms = 50}, before, history.back().epoch);
    std::vector<const RemoteSegment*> candidates;
    for (const RemoteSegment& segment : stored) {
      if (choice.is_candidate(segment)) candidates.push_back(&segment);
    }
    const ChosenHistory chosen = choice.choose(candidates, history);
    doubts = std::ssize(chosen.damage);
    Times times;
    times.reserve(chosen.segments.size());
    for (const RemoteSegment& segment : chosen.segments) {
      EXPECT_TRUE(segment.is_valid());
      times.push_back(segment.event_timestamp_ms);
    }
    return times;
  }

  BackupPartition before{.end_offset = 100};
  std::vector<LeaderEpochEntry> history{{0, 0}};
  std::deque<RemoteSegment> stored;
  int64_t doubts = 0;
};

TEST_F(HistoryChoiceTest, TheListHoldsWhateverTheClockDid) {
  list(upload(20, 0, 4));
  list(upload(10, 4, 8));
  upload(30, 4, 8);
  upload(31, 8, 12);
  EXPECT_EQ(choose(), (Times{20, 10}));
  upload(99, 8, 11);
  upload(101, 11, 16);
  EXPECT_EQ(choose(), (Times{20, 10, 99, 101}));
  EXPECT_EQ(doubts, 0);
}

TEST_F(HistoryChoiceTest, AFormerOwnersLateUploadIsIgnored) {
  history.push_back({1000, 4});
  list(upload(1, 0, 4));
  upload(101, 4, 8);
  EXPECT_EQ(choose(), Times{1});
  EXPECT_EQ(doubts, 0);
}

TEST_F(HistoryChoiceTest, ReplacingListedSegmentsNeedsConsent) {
  list(upload(1, 0, 4));
  list(upload(2, 4, 8));
  upload(101, 0, 9);
  EXPECT_EQ(choose(), Times{101});
  EXPECT_EQ(doubts, 1);
}

TEST_F(HistoryChoiceTest, WithoutAListALaterUploadEndsTheEarlierHistory) {
  upload(1, 0, 4);
  upload(2, 4, 8);
  upload(3, 8, 12);
  upload(4, 12, 16);
  upload(5, 4, 6);
  upload(6, 6, 12);
  upload(7, 4, 8, 1000);  // A restored copy was discarded.
  EXPECT_EQ(choose(), (Times{1, 5, 6}));
  EXPECT_EQ(doubts, 0);
}

TEST_F(HistoryChoiceTest, WithoutAListDoubtsAreReported) {
  upload(2, 0, 4);
  upload(1, 4, 8);
  EXPECT_EQ(choose(), (Times{2, 1}));
  EXPECT_EQ(doubts, 1);
  before.end_offset = 5;
  choose();
  EXPECT_EQ(doubts, 2);
}

TEST_F(HistoryChoiceTest, SegmentsOfSeveralBrokersMayOverlap) {
  upload(1, 0, 4).broker_id = 1;
  upload(2, 2, 8).broker_id = 2;
  EXPECT_EQ(choose(), (Times{1, 2}));
  EXPECT_EQ(doubts, 0);
}

TEST_F(HistoryChoiceTest, OnlyUnexplainedGapsAreDamage) {
  list(upload(1, 0, 4));
  list(upload(2, 4, 8));
  before.segments.push_back({BackupSegment::kGap, 12});
  list(upload(3, 12, 16));
  stored.pop_front();
  EXPECT_EQ(choose(), (Times{2, 0, 3}));
  EXPECT_EQ(doubts, 1);
  history.front().start_offset = 4;  // Retention has raised the log start.
  choose();
  EXPECT_EQ(doubts, 0);
}

TEST_F(HistoryChoiceTest, TheIncompleteListOfAnOfflineLogRevealsAMissingEnd) {
  upload(1, 0, 4);
  list(upload(2, 4, 8));
  before.latest_epoch.reset();
  before.end_offset = 0;
  EXPECT_EQ(choose(), (Times{1, 2}));
  EXPECT_EQ(doubts, 0);
  stored.pop_back();
  EXPECT_EQ(choose(), Times{1});
  EXPECT_EQ(doubts, 1);
}

TEST(OwnerRecordTest, OnlyAWholeLineIsParsed) {
  const OwnerRecord record{1, 2, kMaxOwnerNumber, 4};
  EXPECT_EQ(OwnerRecord::parse(record.text()), record);
  for (const char* text :
       {"", "1 1 2 3 4", "1 1 2 3\n", "2 1 2 3 4\n", "1 -1 2 3 4\n", "1 1 9223372036854775807 3 4\n"}) {
    EXPECT_FALSE(OwnerRecord::parse(text)) << text;
  }
}

TEST(OwnerRecordTest, TheWaitIsBoundedAndOnlyForAWriterThatMayRun) {
  EXPECT_EQ(OwnerRecord{.interval_ms = kMaxOwnerNumber}.watch_ms(250), 130'000);
  EXPECT_EQ(OwnerRecord{}.watch_ms(250), 0);
}

}  // namespace
}  // namespace pelton::storage::history_choice_test
