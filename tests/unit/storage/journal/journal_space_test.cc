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

// Returns the position of a round that ends at once.
uint64_t write(JournalSpace& space, uint64_t blocks, uint64_t preferred_end = UINT64_MAX) {
  const JournalExtent round = space.take(blocks * kJournalBlock, preferred_end);
  space.on_round_ended(round);
  return round.position;
}

TEST(JournalSpace, SpaceThatIsAddedAfterAWrapIsUsedAtOnce) {
  JournalSpace space;
  space.extend(position_of(4));
  EXPECT_EQ(write(space, 2), position_of(0));
  space.cut();
  space.release();
  EXPECT_EQ(write(space, 3), position_of(0));
  space.cut();
  EXPECT_EQ(write(space, 1), position_of(3));
  space.release();
  EXPECT_EQ(write(space, 3), position_of(0));
  EXPECT_EQ(space.room(), 0U);
  space.extend(position_of(6));
  EXPECT_EQ(write(space, 2), position_of(4));
}

TEST(JournalSpace, OnlyTheHolesThatNoRoundHasFilledGetZeros) {
  JournalSpace space;
  space.extend(position_of(2));
  space.extend(position_of(6), /*is_hole=*/true);
  write(space, 3);
  const JournalExtent blocks = space.take_hole(2 * kJournalBlock).value();
  EXPECT_EQ(blocks.position, position_of(3));
  EXPECT_EQ(write(space, 1), position_of(5));
  space.on_erased(blocks);
  EXPECT_FALSE(space.take_hole(kJournalBlock));
  EXPECT_EQ(space.room(), 2 * kJournalBlock);
}

TEST(JournalSpace, ACutDoesNotPassARoundInFlight) {
  JournalSpace space;
  space.extend(position_of(2));
  write(space, 1);
  const JournalExtent in_flight = space.take(kJournalBlock, UINT64_MAX);
  space.cut();
  space.on_round_ended(in_flight);
  space.release();
  EXPECT_EQ(space.live(), kJournalBlock);
  EXPECT_EQ(space.room(), kJournalBlock);
}

TEST(JournalSpace, OnlyOldReleasedRoundsThatNothingHasOverwrittenAreErased) {
  JournalSpace space;
  space.extend(position_of(8));
  write(space, 6);
  space.cut();
  space.release();
  space.age();
  EXPECT_FALSE(space.take_stale(UINT64_MAX));
  ASSERT_EQ(write(space, 4), position_of(0));
  space.age();
  const JournalExtent erased = space.take_stale(UINT64_MAX).value();
  EXPECT_EQ(erased.position, position_of(4));
  EXPECT_EQ(erased.end(), position_of(6));
  EXPECT_EQ(space.room(), 2 * kJournalBlock);
  space.on_erased(erased);
  EXPECT_EQ(space.room(), 4 * kJournalBlock);
  EXPECT_FALSE(space.has_stale());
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
      const uint64_t first = (write(space, count, position_of(40)) - kJournalRingStart) / kJournalBlock;
      for (uint64_t i = first; i < first + count; ++i) ASSERT_EQ(std::exchange(blocks.at(i), kSinceCut), kFree);
    }
    ASSERT_EQ(space.live(), (blocks.size() - std::ranges::count(blocks, kFree)) * kJournalBlock);
  }
  EXPECT_GT(shortened, 100);
}

}  // namespace
}  // namespace pelton::storage::test
