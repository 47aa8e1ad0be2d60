#include "reactor/net/read_ahead.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

#include "tests/support/test_io.h"

namespace pelton::read_ahead_test {
namespace {

constexpr uint64_t kMiB = 1 << 20;

class RecordingIo final : public test::TestIo {
 public:
  bool cached(FileFd, uint64_t position, size_t) override { return position >= cached_from; }
  void read_ahead(FileFd file, uint64_t position, uint64_t length) override {
    EXPECT_EQ(file, wanted_file);
    EXPECT_EQ(position % kMiB, 0u);
    EXPECT_EQ(length, ReadAhead::kStep);
    asked.push_back(position / kMiB);
  }
  std::vector<uint64_t> take() { return std::exchange(asked, {}); }

  uint64_t cached_from = UINT64_MAX;
  FileFd wanted_file = 7;
  std::vector<uint64_t> asked;
};

class ReadAheadTest : public ::testing::Test {
 protected:
  using Mebibytes = std::vector<uint64_t>;
  RecordingIo io;
  ReadAhead ahead{io};
};

TEST_F(ReadAheadTest, KeepsAheadAndGoesFarther) {
  ahead.begin(7, 10 * kMiB, kMiB);
  EXPECT_EQ(io.take(), (Mebibytes{11}));
  ahead.sent(7, 10 * kMiB + 1000);
  EXPECT_EQ(io.take(), Mebibytes());  // a MiB is still ahead
  ahead.sent(7, 11 * kMiB);
  EXPECT_EQ(io.take(), Mebibytes());
  ahead.sent(7, 11 * kMiB + 1);
  EXPECT_EQ(io.take(), (Mebibytes{12, 13}));
  ahead.sent(7, 13 * kMiB);
  EXPECT_EQ(io.take(), (Mebibytes{14, 15, 16}));
  ahead.sent(7, 14 * kMiB);
  EXPECT_EQ(io.take(), (Mebibytes{17}));
}

TEST_F(ReadAheadTest, EndsWhereTheFileIsCached) {
  ahead.begin(7, 0, kMiB);
  io.cached_from = 2 * kMiB;
  io.take();
  ahead.sent(7, kMiB + 1);
  io.cached_from = UINT64_MAX;
  ahead.sent(7, 2 * kMiB);
  EXPECT_EQ(io.take(), Mebibytes());
}

TEST_F(ReadAheadTest, AnotherRangeEndsIt) {
  ahead.begin(7, 0, kMiB);
  io.take();
  ahead.sent(8, kMiB);
  ahead.sent(7, 2 * kMiB);
  EXPECT_EQ(io.take(), Mebibytes());
  ahead.begin(7, 100 * kMiB, kMiB);
  io.take();
  ahead.sent(7, kMiB);  // far before
  ahead.sent(7, 101 * kMiB + 1);
  EXPECT_EQ(io.take(), Mebibytes());
}

TEST_F(ReadAheadTest, NothingIsAskedForTwiceByAReaderThatGoesOn) {
  ahead.begin(7, 0, kMiB);
  EXPECT_EQ(io.take(), (Mebibytes{1}));
  ahead.begin(7, 2 * kMiB, kMiB);  // faster than the disk
  EXPECT_EQ(io.take(), (Mebibytes{3, 4}));
  ahead.begin(7, 3 * kMiB, kMiB);  // asked for, and not there yet
  EXPECT_EQ(io.take(), (Mebibytes{5, 6, 7}));
  ahead.begin(7, 9 * kMiB, kMiB);  // somewhere else
  EXPECT_EQ(io.take(), (Mebibytes{10}));
}

TEST_F(ReadAheadTest, NothingIsAskedForBeforeAnythingWasMissing) {
  ahead.sent(7, kMiB);
  EXPECT_EQ(io.take(), Mebibytes());
}

}  // namespace
}  // namespace pelton::read_ahead_test
