#include "client/producer/record_clock.h"

#include <gtest/gtest.h>

#include "reactor/linux/posix_sockets.h"

namespace pelton::client::detail::produce::record_clock_test {
namespace {

TEST(RecordClock, AReadingExpiresBeforeItsMillisecondEnds) {
  const auto reading = RecordClock::Reading::of(1000, 7'400'000);
  EXPECT_EQ(reading.ms, 7);
  EXPECT_TRUE(reading.valid_at(1000 + 200'000));
  EXPECT_FALSE(reading.valid_at(1000 + 300'000)) << "0.6 ms have passed at 500 MHz";
  EXPECT_FALSE(reading.valid_at(999));
  EXPECT_FALSE(RecordClock::Reading::of(1000, 7'999'999).valid_at(1000));
}

TEST(RecordClock, AgreesWithTheSystemClock) {
  const RecordClock clock(nullptr);
  for (int i = 0; i < 200'000; ++i) {
    const int64_t before = posix::wall_ms();
    const int64_t now = clock.now_ms();
    ASSERT_GE(now, before);
    ASSERT_LE(now, posix::wall_ms());
  }
}

}  // namespace
}  // namespace pelton::client::detail::produce::record_clock_test
