// Checks run ahead only for a reader that returns soon, and far ahead only for one that has the disk to itself.
#include "storage/file/read_traffic.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <vector>

namespace pelton::storage::read_traffic_test {
namespace {

constexpr uint64_t kMiB = 1 << 20;

// Reads 1 MiB of each segment in turn, and returns the last pace of the first.
SegmentReaders::Pace read_in_rounds(size_t segments, uint64_t rounds, uint64_t round_ns) {
  ReadTraffic traffic{0};
  std::vector<SegmentReaders> all(segments);
  SegmentReaders::Pace first;
  for (uint64_t round = 0; round < rounds; ++round) {
    for (SegmentReaders& readers : all) {
      const SegmentReaders::Pace pace = readers.note(round * kMiB, (round + 1) * kMiB, round * round_ns, traffic);
      if (&readers == all.data()) first = pace;
    }
  }
  return first;
}

TEST(SegmentReaders, AFirstReadGetsNothingAhead) { EXPECT_FALSE(read_in_rounds(1, 1, 0).returns_soon); }

TEST(SegmentReaders, AReaderReturnsSoonIfLittleIsReadInBetween) {
  EXPECT_TRUE(read_in_rounds(50, 2, 400'000'000).returns_soon);
  EXPECT_FALSE(read_in_rounds(300, 2, 1'000'000).returns_soon);
  EXPECT_FALSE(read_in_rounds(1, 2, 5'000'000'000).returns_soon);
}

TEST(SegmentReaders, QuickReadersDivideWhatIsInFlight) {
  EXPECT_EQ(read_in_rounds(1, 2, 1'000'000).ahead_bytes, kMiB);
  EXPECT_EQ(read_in_rounds(1, 20, 1'000'000).ahead_bytes, 4 * kMiB);
  EXPECT_EQ(read_in_rounds(8, 20, 1'000'000).ahead_bytes, kMiB);
  EXPECT_EQ(read_in_rounds(1, 20, 100'000'000).ahead_bytes, 0U);
}

TEST(SegmentReaders, OtherReadersAndRepeatedLookupsAreNoReturn) {
  ReadTraffic traffic{0};
  SegmentReaders readers;
  for (const uint64_t begin : {0 * kMiB, 0 * kMiB, 10 * kMiB, 5 * kMiB}) {
    EXPECT_FALSE(readers.note(begin, begin + kMiB, 0, traffic).returns_soon);
  }
  EXPECT_EQ(traffic, 3 * kMiB);
  EXPECT_TRUE(readers.note(11 * kMiB, 12 * kMiB, 0, traffic).returns_soon);
}

}  // namespace
}  // namespace pelton::storage::read_traffic_test
