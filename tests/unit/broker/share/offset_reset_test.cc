// The timestamp at which share.auto.offset.reset=by_duration starts.

#include "broker/data/share/offset_reset.h"

#include <gtest/gtest.h>

#include <string>

namespace pelton::broker::share::offset_reset_test {
namespace {

constexpr int64_t kNow = 1'800'000'000'000;

TEST(OffsetReset, OnlyADurationHasATimestamp) {
  EXPECT_EQ(reset_timestamp("latest", kNow), std::nullopt);
  EXPECT_EQ(reset_timestamp("earliest", kNow), std::nullopt);
  EXPECT_EQ(reset_timestamp("by_duration:PT0S", kNow), kNow);
  EXPECT_EQ(reset_timestamp("by_duration:P2D", kNow), kNow - 172'800'000);
  EXPECT_EQ(reset_timestamp("by_duration:P1DT2H3M4.5S", kNow), kNow - 93'784'500);
}

TEST(OffsetReset, ADurationBeforeTheEpochStartsAtTheBeginning) {
  EXPECT_EQ(reset_timestamp("by_duration:P99999999999999999999D", kNow), 0);
  EXPECT_EQ(reset_timestamp("by_duration:P" + std::string(400, '9') + "D", kNow), 0);
}

}  // namespace
}  // namespace pelton::broker::share::offset_reset_test
