// Only a reader that comes back to an offset counts as stuck.
#include "broker/replica/partition/repeated_reads.h"

#include <gtest/gtest.h>

#include <cstdint>

namespace pelton::broker::repeated_reads_test {
namespace {

TEST(RepeatedReads, FindsAReaderThatReconnectsAmongManyThatAdvance) {
  RepeatedReads reads;
  int64_t tail = 1000;
  for (uint32_t round = 0; round < 20; ++round) {
    const uint64_t now_ns = round * RepeatedReads::kMinPauseNs;
    for (uint64_t reader = 100; reader < 150; ++reader) EXPECT_EQ(reads.note(reader, ++tail, now_ns), 0U);
    EXPECT_EQ(reads.note(round, 7, now_ns), round);
    EXPECT_EQ(reads.note(round, 7, now_ns + 1), 0U);
  }
}

TEST(RepeatedReads, IgnoresAnOffsetThatAnotherReaderHasPassed) {
  RepeatedReads reads;
  uint64_t now_ns = 0;
  for (int64_t offset = 1; offset < 20; ++offset) {
    now_ns += RepeatedReads::kMinPauseNs;
    EXPECT_EQ(reads.note(1, offset, now_ns), 0U);
    EXPECT_EQ(reads.note(2, offset - 1, now_ns), 0U);
  }
}

}  // namespace
}  // namespace pelton::broker::repeated_reads_test
