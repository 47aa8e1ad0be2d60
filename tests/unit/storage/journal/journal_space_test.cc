#include "storage/journal/journal_space.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <random>
#include <utility>
#include <vector>

namespace pelton::storage::test {
namespace {

constexpr uint64_t position_of(uint64_t block) { return kJournalRingStart + (block * kJournalBlock); }

TEST(JournalSpace, SpaceThatIsAddedAfterAWrapIsUsedAtOnce) {
  JournalSpace space;
  space.extend(position_of(4));
  EXPECT_EQ(space.take(2 * kJournalBlock, UINT64_MAX), position_of(0));
  space.cut();
  space.release();
  EXPECT_EQ(space.take(3 * kJournalBlock, UINT64_MAX), position_of(0));
  space.cut();
  EXPECT_EQ(space.take(kJournalBlock, UINT64_MAX), position_of(3));
  space.release();
  EXPECT_EQ(space.take(3 * kJournalBlock, UINT64_MAX), position_of(0));
  EXPECT_EQ(space.room(), 0U);
  space.extend(position_of(6));
  EXPECT_EQ(space.take(2 * kJournalBlock, UINT64_MAX), position_of(4));
}

TEST(JournalSpace, NoLiveRoundIsOverwrittenOrCutOff) {
  enum Block : uint8_t { kFree, kBeforeCut, kSinceCut };
  std::mt19937 random(1);
  JournalSpace space;
  std::vector<Block> blocks;
  int shortened = 0;
  for (int step = 0; step < 100'000; ++step) {
    const uint64_t count = 1 + (random() % 8);
    const uint64_t action = random() % 100;
    if (action < 2) {
      blocks.resize(blocks.size() + count);
      space.extend(position_of(blocks.size()));
    } else if (action < 10 && count < blocks.size() && space.shorten(position_of(blocks.size() - count))) {
      for (uint64_t i = 0; i < count; ++i, blocks.pop_back()) ASSERT_EQ(blocks.back(), kFree);
      ++shortened;
    } else if (action < 15) {
      space.cut();
      std::ranges::replace(blocks, kSinceCut, kBeforeCut);
    } else if (action < 20) {
      space.release();
      std::ranges::replace(blocks, kBeforeCut, kFree);
    } else if (count * kJournalBlock <= space.room()) {
      const uint64_t first = (space.take(count * kJournalBlock, position_of(40)) - kJournalRingStart) / kJournalBlock;
      for (uint64_t i = first; i < first + count; ++i) ASSERT_EQ(std::exchange(blocks.at(i), kSinceCut), kFree);
    }
    ASSERT_EQ(space.live(), (blocks.size() - std::ranges::count(blocks, kFree)) * kJournalBlock);
  }
  EXPECT_GT(shortened, 100);
}

}  // namespace
}  // namespace pelton::storage::test
