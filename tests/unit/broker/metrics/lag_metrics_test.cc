#include "broker/monitoring/metrics/lag_metrics.h"

#include <gtest/gtest.h>

#include <cmath>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <vector>

namespace pelton::broker::lag_metrics_test {
namespace {

constexpr int64_t kHourMs = 3'600'000;

TEST(EndHistoryTest, BoundsTheAgeOfEveryOffsetOfAWeek) {
  constexpr int64_t kScrapeMs = 15'000, kScrapes = 168 * kHourMs / kScrapeMs;
  EndHistory history;
  for (int64_t i = 0; i <= kScrapes; ++i) history.observe(i * kScrapeMs, i, i);
  for (int64_t offset = 0; offset < kScrapes - 1; ++offset) {
    const EndHistory::Arrival arrival = history.arrival_of(offset);
    ASSERT_TRUE(arrival.after_ms);
    ASSERT_LE(*arrival.after_ms, offset * kScrapeMs);
    ASSERT_GE(arrival.by_ms, (offset + 1) * kScrapeMs);
    ASSERT_LE(kScrapes * kScrapeMs - *arrival.after_ms, 2 * (kScrapes * kScrapeMs - arrival.by_ms)) << offset;
  }
  EXPECT_DOUBLE_EQ(history.offsets_per_ms(), 1.0 / kScrapeMs);
}

TEST(EndHistoryTest, ARecordAfterMarkersAndAQuietTimeIsYoung) {
  EndHistory history;
  history.observe(0, 9, 10);
  history.observe(kHourMs, 10, 10);  // The log has rolled.
  EXPECT_EQ(history.records_end(), 9);
  EXPECT_EQ(history.offsets_per_ms(), 0);
  history.observe(kHourMs + 1000, 11, 12);
  EXPECT_EQ(history.skip_markers(8), 8);
  EXPECT_EQ(history.skip_markers(9), 10);
  EXPECT_EQ(history.arrival_of(10).after_ms, kHourMs);
  EXPECT_FALSE(history.arrival_of(8).after_ms);
}

TEST(EndHistoryTest, ForgetsTruncatedOffsets) {
  EndHistory history;
  history.observe(0, 10, 10);
  history.observe(1000, 5, 5);
  history.observe(2000, 10, 10);
  EXPECT_EQ(history.arrival_of(7).by_ms, 2000);
}

TEST(LogOutlineTest, ASegmentWithAFutureTimestampKeepsTheLaterOnes) {
  const LogOutline log{.segments = {{10, 1000, 1}, {20, 50'000, 1}, {30, 0, 1}}, .retention_ms = 10'000};
  const LogOutline::Forecast forecast = log.forecast(9000, 0);
  EXPECT_EQ(forecast.seconds_left, (std::vector<double>{2, 51, 51}));
  EXPECT_EQ(forecast.expiring_end, 10);
  EXPECT_FALSE(log.forecast(8000, 0).expiring_end);
}

TEST(LogOutlineTest, TheSizeLimitThreatensOnlyAGrowingLog) {
  const LogOutline log{.segments = {{10, 0, 1000}, {20, 0, 1000}, {28, 0, 800}},
                       .bytes_until_roll = 200,
                       .retention_ms = -1,
                       .retention_bytes = 2000};
  const LogOutline::Forecast growing = log.forecast(0, 0.001);
  ASSERT_EQ(growing.seconds_left.size(), 3u);
  EXPECT_NEAR(growing.seconds_left[0], 2, 1e-6);
  EXPECT_NEAR(growing.seconds_left[1], 12, 1e-6);
  EXPECT_NEAR(growing.seconds_left[2], 22, 1e-6);
  EXPECT_EQ(growing.expiring_end, 10);
  EXPECT_TRUE(std::isinf(log.forecast(0, 0).seconds_left[0]));
  EXPECT_FALSE(log.forecast(0, 0).expiring_end);
}

TEST(LogOutlineTest, ALongLogIsMergedAndExpiresNoLater) {
  for (const size_t total : {256u, 257u, 510u, 511u, 10'000u}) {
    for (const bool by_size : {false, true}) {
      LogOutline exact{
          .segments = {}, .retention_ms = by_size ? -1 : kHourMs, .retention_bytes = by_size ? 2'000'000 : -1};
      LogOutline merged = exact;
      for (size_t i = 1; i <= total; ++i) {
        exact.segments.push_back({static_cast<int64_t>(i), static_cast<int64_t>(i) * 1000, 100});
        merged.append(exact.segments.back(), total, i == total);
      }
      ASSERT_LE(merged.segments.size(), LogOutline::kMaxSegments);
      const std::vector<double> wanted = exact.forecast(0, 1).seconds_left, got = merged.forecast(0, 1).seconds_left;
      size_t first = 0;
      for (size_t i = 0; i < got.size(); ++i) {
        ASSERT_DOUBLE_EQ(got[i], wanted[first]) << total;
        ASSERT_EQ(merged.segments[i].newest_ms, merged.segments[i].end_offset * 1000);
        first = static_cast<size_t>(merged.segments[i].end_offset);
      }
      EXPECT_EQ(first, total);
      EXPECT_DOUBLE_EQ(got.back(), wanted.back());
    }
  }
}

TEST(LogOutlineTest, TheLargestLimitsDoNotOverflow) {
  constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
  const LogOutline log{.segments = {{1, kMax, 1}}, .retention_ms = kMax, .retention_bytes = kMax};
  EXPECT_FALSE(log.forecast(0, 1).expiring_end);
}

}  // namespace
}  // namespace pelton::broker::lag_metrics_test
