#include "broker/replica/remote_cache/chunk_layout.h"

#include <gtest/gtest.h>

#include <utility>
#include <vector>

namespace pelton::broker::chunk_layout_test {
namespace {

// The segment has 1,000 bytes and the offsets 500 to 599. An entry is a relative offset and a position.
bool parse(ChunkLayout& layout, const std::vector<std::pair<int32_t, uint32_t>>& entries) {
  storage::RemoteSegment segment;
  segment.start_offset = 500;
  segment.end_offset = 599;
  segment.size_bytes = 1000;
  std::vector<uint8_t> index(8 * entries.size());
  for (size_t i = 0; i < entries.size(); ++i) {
    store_be(&index[8 * i], entries[i].first);
    store_be(&index[8 * i + 4], entries[i].second);
  }
  return layout.parse(segment, index, 200);
}

TEST(ChunkLayout, RunsHaveTheRequestedSizeOrOnePiece) {
  ChunkLayout layout;
  ASSERT_TRUE(parse(layout, {{19, 100}, {29, 200}, {49, 400}, {59, 500}, {79, 700}, {0, 0}}));
  ASSERT_EQ(layout.pieces(), 4U);
  EXPECT_EQ(layout.end_of_run(0, 0), 1U);
  EXPECT_EQ(layout.end_of_run(0, 399), 1U);
  EXPECT_EQ(layout.end_of_run(0, 400), 2U);
  EXPECT_EQ(layout.end_of_run(1, 799), 3U);
  EXPECT_EQ(layout.end_of_run(1, 800), 4U);
  EXPECT_EQ(layout.end_of_run(3, 0), 4U);
  const ChunkBounds bounds = layout.bounds(1, 3);
  EXPECT_EQ(bounds.range.position, 200U);
  EXPECT_EQ(bounds.range.length, 500U);
  EXPECT_EQ(bounds.max_offset_of_first, 529);
  EXPECT_EQ(bounds.max_offset, 578);
  EXPECT_EQ(layout.bounds(3, 4).range.length, 300U);
  EXPECT_EQ(layout.bounds(3, 4).max_offset, 599);
}

TEST(ChunkLayout, AReadCorrectsTheEndOfAPiece) {
  ChunkLayout layout;
  ASSERT_TRUE(parse(layout, {{29, 200}}));
  EXPECT_EQ(layout.piece_of(520), 0U);
  layout.correct_end_offset(1, 520);
  EXPECT_EQ(layout.piece_of(519), 0U);
  EXPECT_EQ(layout.piece_of(520), 1U);
  EXPECT_EQ(layout.bounds(0, 1).max_offset, 528);
  layout.correct_end_offset(2, 590);
  EXPECT_EQ(layout.piece_of(590), 2U);
}

TEST(ChunkLayout, RejectsEntriesOutsideTheSegmentOrOutOfOrder) {
  using Entries = std::vector<std::pair<int32_t, uint32_t>>;
  for (const Entries& entries : {Entries{{29, 1000}}, Entries{{100, 200}}, Entries{{29, 200}, {29, 400}}}) {
    ChunkLayout layout;
    EXPECT_FALSE(parse(layout, entries));
  }
}

}  // namespace
}  // namespace pelton::broker::chunk_layout_test
