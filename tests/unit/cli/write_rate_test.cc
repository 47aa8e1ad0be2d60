#include "tools/cli/rules/write_rate.h"

#include <gtest/gtest.h>

#include <functional>

namespace pelton::cli::write_rate_test {
namespace {

using Event = std::function<void(int second, LogReading& log)>;

// The log starts with 1,000,000 records of 10 bytes, and receives `records` of 1000 bytes per second for 12 seconds.
uint64_t rate_of(int64_t records, const Event& event) {
  WriteRate rate;
  LogReading log{.leader = 1, .bytes = 10'000'000, .start_offset = 0, .end_offset = 1'000'000};
  rate.add(log);
  for (int second = 1; second <= 12; ++second) {
    log.seconds = second;
    log.bytes += records * 1000;
    log.end_offset += records;
    event(second, log);
    rate.add(log);
  }
  return rate.bytes_per_second();
}

TEST(WriteRateTest, OneReadingGivesNoRate) {
  WriteRate rate;
  rate.add({.seconds = 5, .leader = 1, .bytes = 1000, .start_offset = 0, .end_offset = 10});
  EXPECT_EQ(rate.bytes_per_second(), 0U);
}

TEST(WriteRateTest, TheSizeOfOldRecordsDoesNotMatter) {
  EXPECT_EQ(rate_of(50, [](int, LogReading&) {}), 50'000U);
}

TEST(WriteRateTest, DeletionsAndLeaderChangesLeaveTheRateAsItIs) {
  const Event retention = [](int second, LogReading& log) {
    if (second % 3 == 0) log.bytes -= 2'000'000;
    if (second % 3 == 0) log.start_offset += 200'000;
  };
  const Event retention_below_growth = [](int second, LogReading& log) {
    if (second > 1) log.bytes -= 49'000;
    if (second > 1) log.start_offset += 4900;
  };
  const Event compaction_or_local_retention = [](int second, LogReading& log) {
    if (second % 4 == 1) log.bytes /= 10;
  };
  const Event leader_with_larger_log = [](int second, LogReading& log) {
    if (second == 6) log.leader = 2;
    if (second == 6) log.bytes *= 3;
  };
  const Event truncation = [](int second, LogReading& log) {
    if (second == 6) log.bytes -= 500'000;
    if (second == 6) log.end_offset -= 500;
  };
  for (const Event& event :
       {retention, retention_below_growth, compaction_or_local_retention, leader_with_larger_log, truncation}) {
    EXPECT_EQ(rate_of(50, event), 50'000U);
    EXPECT_EQ(rate_of(0, event), 0U);
  }
}

TEST(WriteRateTest, ALogOfConstantSizeIsRatedByItsStoredRecords) {
  WriteRate rate;
  for (int64_t second = 0; second <= 3; ++second) {
    rate.add({static_cast<double>(second), 1, 100'000, second * 500, (second * 500) + 100});
  }
  EXPECT_EQ(rate.bytes_per_second(), 500'000U);
}

TEST(WriteRateTest, GrowthWithoutNewOffsetsIsNoTraffic) {
  EXPECT_EQ(rate_of(0, [](int second, LogReading& log) { log.bytes += second == 4 ? 1 << 30 : 0; }), 0U);
}

TEST(WriteRateTest, AHighWatermarkThatStandsStillHidesNoWrites) {
  const Event below_min_isr = [](int, LogReading& log) {
    log.end_offset = 1'000'000;
    log.under_replicated = true;
  };
  EXPECT_EQ(rate_of(50, below_min_isr), 50'000U);
}

TEST(WriteRateTest, SizesAloneSufficeWithoutOffsets) {
  const Event no_offsets = [](int second, LogReading& log) {
    log.start_offset = log.end_offset = -1;
    if (second == 6) log.bytes /= 2;
  };
  EXPECT_EQ(rate_of(50, no_offsets), 50'000U);
}

TEST(WriteRateTest, ABatchBetweenTheTwoQueriesDoesNotInflateTheRate) {
  WriteRate rate;
  rate.add({0, 1, 1'000'000, 0, 10'000});
  rate.add({1, 1, 1'100'100, 0, 10'001});
  rate.add({2, 1, 600'100, 5000, 11'001});
  EXPECT_EQ(rate.bytes_per_second(), 50'050U);
}

}  // namespace
}  // namespace pelton::cli::write_rate_test
