#include "bench/load/client/latency_histogram.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <random>
#include <vector>

namespace pelton::bench {
namespace {

TEST(LatencyHistogram, EmptyOneHasNothing) {
  LatencyHistogram histogram;
  EXPECT_EQ(histogram.count(), 0);
  EXPECT_EQ(histogram.at_ns(0.5), 0);
  EXPECT_EQ(histogram.curve_us(), "[]");
}

TEST(LatencyHistogram, SmallValuesAreExact) {
  LatencyHistogram histogram;
  for (int64_t value = 1; value <= 100; ++value) histogram.add_ns(value);
  EXPECT_EQ(histogram.at_ns(0.01), 1);
  EXPECT_EQ(histogram.at_ns(0.5), 50);
  EXPECT_EQ(histogram.at_ns(0.99), 99);
  EXPECT_EQ(histogram.at_ns(1), 100);
}

// Every value, also at both sides of each power of two, is told at most 1/128 too high and never too low.
TEST(LatencyHistogram, ErrorIsBoundedEverywhere) {
  for (int bits = 0; bits < 40; ++bits) {
    for (int64_t offset : {-1, 0, 1, 77}) {
      int64_t value = std::max<int64_t>((int64_t{1} << bits) + offset, 0);
      LatencyHistogram histogram;
      histogram.add_ns(value);
      histogram.add_ns(int64_t{1} << 41);  // so that the highest does not cap what is told
      EXPECT_GE(histogram.at_ns(0.5), value) << bits;
      EXPECT_LE(static_cast<double>(histogram.at_ns(0.5)), static_cast<double>(value) * (1 + 1.0 / 128)) << bits;
    }
  }
}

TEST(LatencyHistogram, AgreesWithSortedSamples) {
  std::mt19937_64 random(7);
  std::lognormal_distribution<double> distribution(11, 1.5);
  LatencyHistogram histogram;
  std::vector<int64_t> samples(200'000);
  for (int64_t& sample : samples) histogram.add_ns(sample = static_cast<int64_t>(distribution(random)));
  std::ranges::sort(samples);
  for (double fraction : {0.1, 0.5, 0.9, 0.99, 0.999, 0.9999, 1.0}) {
    auto rank = static_cast<size_t>(std::ceil(fraction * static_cast<double>(samples.size()))) - 1;
    double exact = static_cast<double>(samples[rank]);
    EXPECT_NEAR(static_cast<double>(histogram.at_ns(fraction)), exact, exact / 128) << fraction;
  }
}

TEST(LatencyHistogram, MergeIsAsIfAllWereAddedToOne) {
  LatencyHistogram one, other, both;
  for (int64_t i = 0; i < 1000; ++i) {
    (i % 3 == 0 ? one : other).add_ns(i * i);
    both.add_ns(i * i);
  }
  one.merge(other);
  EXPECT_EQ(one.json_us(), both.json_us());
  EXPECT_EQ(one.curve_us(), both.curve_us());
}

TEST(LatencyHistogram, BeyondTheRangeCountsAsItsEnd) {
  LatencyHistogram histogram;
  histogram.add_ns(-5);
  histogram.add_ns(INT64_MAX);
  EXPECT_EQ(histogram.at_ns(0.5), 0);
  EXPECT_EQ(histogram.at_ns(1), (int64_t{1} << 40) - 1);
  EXPECT_EQ(histogram.max_ns(), INT64_MAX);
}

// A percentile beyond which fewer than ten samples lie is chance and is not told.
TEST(LatencyHistogram, CurveEndsWhereSamplesDo) {
  LatencyHistogram histogram;
  for (int i = 0; i < 1001; ++i) histogram.add_ns(1000);
  std::string curve = histogram.curve_us();
  EXPECT_TRUE(curve.ends_with("[99, 1.0]]")) << curve;
}

}  // namespace
}  // namespace pelton::bench
