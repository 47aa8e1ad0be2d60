#include "broker/data/produce/compression_cost.h"

#include <gtest/gtest.h>

namespace pelton::broker::compression_cost_test {
namespace {

using proto::Codec;
using proto::CompressionLevels;

constexpr size_t kMiB = size_t{1} << 20;

TEST(CompressionCost, LevelsFallAsBatchesGrow) {
  CompressionLevels highest{.gzip = 9, .lz4 = 17, .zstd = 22};
  EXPECT_EQ(affordable_levels(highest, kMiB), highest);
  EXPECT_LT(affordable_levels(highest, 2 * kMiB).zstd, 22);
  for (size_t bytes = kMiB; bytes <= 20 * kMiB; bytes += kMiB) {
    CompressionLevels levels = affordable_levels(highest, bytes);
    for (Codec codec : {Codec::kGzip, Codec::kLz4, Codec::kSnappy, Codec::kZstd})
      EXPECT_LE(compression_ns(codec, levels, bytes), kMostCompressionNs) << to_string(codec) << ", " << bytes;
  }
}

TEST(CompressionCost, LowLevelsStayAsTheyAre) {
  for (CompressionLevels levels : {CompressionLevels{}, CompressionLevels{.gzip = 1, .lz4 = 1, .zstd = -5}})
    EXPECT_EQ(affordable_levels(levels, 20 * kMiB), levels);
}

}  // namespace
}  // namespace pelton::broker::compression_cost_test
