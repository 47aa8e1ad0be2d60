// A flipped bit is found in its batch, by the verifier, by recovery, and on its way to a follower.
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <string>
#include <vector>

#include "storage/file/open_file.h"
#include "storage/format/batch_order.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/repair/log_verification.h"
#include "tests/unit/storage/log/damaged_logs.h"

namespace pelton::storage::verification_test {
namespace {

using test::file_of;
using test::Harness;
using Plan = LogVerification::Plan;
using Ranges = std::vector<OffsetRange>;
constexpr auto kDisk = LogVerification::Source::kDisk;
constexpr size_t kBaseOffsetBits = 64;

void flip_bit(const std::string& path, size_t bit) {
  std::fstream file(path, std::ios::in | std::ios::out | std::ios::binary);
  const auto position = static_cast<std::streamoff>(bit / 8);
  const int byte = file.seekg(position).get();
  file.seekp(position).put(static_cast<char>(byte ^ (0x80 >> (bit % 8))));
}

// The log comes from fill_four_segments().
void flip_in_batch(Harness& h, int64_t offset, size_t bit) {
  const auto position = static_cast<size_t>(offset % 10 * h.config.segment_bytes / 10);
  flip_bit(file_of(h, offset / 10 * 10, ".log"), position * 8 + bit);
}

struct Outcome {
  Ranges ranges;
  uint64_t bytes = 0;
};

Outcome verify(Harness& h, int64_t from = 0) {
  Outcome all;
  for (LogVerification verification(from, kDisk); verification.plan(*h.log) == Plan::kRun;) {
    verification.run(h.io.fs);
    const Ranges found = verification.finish(*h.log).value();
    all.ranges.insert(all.ranges.end(), found.begin(), found.end());
    all.bytes += verification.bytes_read();
  }
  return all;
}

// Each batch has 4 records.
std::vector<uint8_t> batches_at(const std::vector<int64_t>& base_offsets) {
  std::vector<uint8_t> all;
  for (const int64_t base : base_offsets) {
    std::vector<uint8_t> batch = test::make_batch({.records = 4});
    proto::set_base_offset(batch, base);
    all.insert(all.end(), batch.begin(), batch.end());
  }
  return all;
}

TEST(Verification, FindsEachFlippedBitInItsBatch) {
  Harness h(test::ten_batches_per_segment());
  for (int offset = 0; offset < test::kLogEnd; ++offset) h.append({.value_bytes = 100}, offset < 15 ? 2 : 3);
  h.settle();
  ASSERT_EQ(verify(h).ranges, Ranges());
  for (const int64_t offset : {0, 12, 19, 39}) {
    for (size_t bit = 0; bit < (proto::kBatchHeaderSize + 1) * 8; ++bit) {
      flip_in_batch(h, offset, bit);
      EXPECT_EQ(verify(h).ranges, (Ranges{{offset, offset + 1}})) << offset << ", bit " << bit;
      flip_in_batch(h, offset, bit);
    }
  }
}

TEST(Verification, AcceptsTheGapsOfCompaction) {
  Harness h({.replicated = true});
  const std::vector<uint8_t> batches = batches_at({3, 7, 20, 1000});
  ASSERT_EQ(h.log->append_replicated(batches, 0, h.io.wall_ms()).bytes, batches.size());
  h.settle();
  EXPECT_EQ(verify(h).ranges, Ranges());
  EXPECT_EQ(h.log->read_for_follower(11, 1000, true, true).value().first_batch_offset, 20);
}

TEST(Verification, StartsNearItsOffsetAndSurvivesABadIndex) {
  Harness h;
  for (int offset = 0; offset < 300; ++offset) h.append({.value_bytes = 10'000});
  h.settle();
  h.restart();
  const uint64_t size = h.log->size_bytes();
  flip_bit(file_of(h, 0, ".log"), (size / 300 * 290 + 500) * 8);
  EXPECT_LT(verify(h).bytes, size * 13 / 10);
  EXPECT_LT(verify(h, 290).bytes, size / 10);
  EXPECT_EQ(verify(h, 290).ranges, (Ranges{{290, 291}}));
  test::write_all(file_of(h, 0, ".index"), std::string("\0\0\0\1\0\0\0\7", 8));
  EXPECT_EQ(verify(h, 290).ranges, (Ranges{{290, 291}}));
}

TEST(Verification, ReportsUnreadableAndShortenedSegments) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  h.io.fs.unreadable = "10.log";
  std::filesystem::resize_file(file_of(h, 20, ".log"), static_cast<size_t>(h.config.segment_bytes / 2));
  EXPECT_EQ(verify(h).ranges, (Ranges{{10, 20}, {25, 30}}));
  std::filesystem::resize_file(file_of(h, 20, ".log"), static_cast<size_t>(h.config.segment_bytes / 2 - 7));
  EXPECT_EQ(verify(h).ranges, (Ranges{{10, 20}, {24, 30}}));
  std::filesystem::resize_file(file_of(h, 20, ".log"), 0);
  EXPECT_EQ(verify(h).ranges, (Ranges{{10, 20}, {20, 30}}));
}

TEST(Verification, ForgetsAFindingWhoseBatchesAreIntactAgain) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  flip_in_batch(h, 33, 800);
  for (const OffsetRange range : Ranges{{2, 3}, {10, 30}, {33, 34}}) ASSERT_TRUE(h.log->findings().on_damage(range));
  verify(h, 10);
  EXPECT_EQ(h.log->findings().damage(), (Ranges{{2, 3}, {33, 34}}));
}

TEST(Verification, DropsAStepThatATruncationHasOvertaken) {
  LogConfig config = test::ten_batches_per_segment();
  config.replicated = true;
  Harness h(config);
  test::fill_four_segments(h);
  LogVerification verification(30, kDisk);
  ASSERT_EQ(verification.plan(*h.log), Plan::kRun);
  h.log->truncate(35);
  h.run_truncation();
  verification.run(h.io.fs);
  EXPECT_EQ(verification.finish(*h.log).value(), Ranges());
  EXPECT_EQ(verification.offset(), 30);
}

TEST(Verification, ReadsOnlyClosedSegmentsDirectly) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  flip_in_batch(h, 33, 800);
  EXPECT_EQ(verify(h, 20).ranges, (Ranges{{33, 34}}));
  EXPECT_EQ(h.io.fs.read_directly, std::vector{file_of(h, 20, ".log")});
}

TEST(Verification, UncachedReadsTakeAnyAlignment) {
  const pelton::test::TempDir dir;
  std::string text;
  for (int number = 0; text.size() < 10'000; ++number) text += std::to_string(number);
  test::write_all(dir / "file", text);
  PosixFiles files;
  const Result<OpenFile> file = OpenFile::open(files, dir / "file", OpenMode::kRead);
  ASSERT_TRUE(files.sync(file->fd()));  // Dirty pages would be read from the page cache.
  for (const size_t position : {size_t{0}, size_t{4095}, text.size() - 5000, text.size() - 1}) {
    std::vector<uint8_t> bytes(5000);
    bytes.resize(files.pread_uncached(file->fd(), bytes, position).value());
    EXPECT_EQ(std::string(bytes.begin(), bytes.end()), text.substr(position, 5000));
  }
}

TEST(BatchOrder, RecoveryDoesNotCutSyncedBatchesAfterARaisedBaseOffset) {
  for (const int64_t offset : {34, 39}) {
    Harness h(test::ten_batches_per_segment());
    test::fill_four_segments(h);
    h.save_checkpoints();
    h.crash();
    flip_in_batch(h, offset, kBaseOffsetBits - 9);
    const auto before = test::partition_contents(h);
    h.start();
    EXPECT_TRUE(h.load_error.contains("(from offset " + std::to_string(offset) + ")")) << h.load_error;
    EXPECT_TRUE(test::partition_contents(h) == before);
  }
}

TEST(BatchOrder, TheRecoveryPointRevealsARaisedLastBaseOffsetAfterACleanStop) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  h.stop();
  flip_in_batch(h, 39, kBaseOffsetBits - 9);
  const auto before = test::partition_contents(h);
  h.start();
  EXPECT_TRUE(h.load_error.contains("(from offset 39)")) << h.load_error;
  EXPECT_TRUE(test::partition_contents(h) == before);
}

TEST(BatchOrder, ALeaderDoesNotStartAResponseAtADamagedBaseOffset) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  for (const int64_t offset : {10, 13, 14, 19}) {
    for (size_t bit = 0; bit < kBaseOffsetBits; ++bit) {
      flip_in_batch(h, offset, bit);
      EXPECT_FALSE(h.log->read_for_follower(offset, 1, true, true).has_value()) << offset << ", bit " << bit;
      flip_in_batch(h, offset, bit);
    }
    EXPECT_EQ(h.log->read_for_follower(offset, 1, true, true).value().first_batch_offset, offset);
  }
}

TEST(BatchOrder, AFollowerTakesNoBatchWithADamagedBaseOffset) {
  const size_t size = batches_at({0}).size();
  for (size_t damaged = 0; damaged < 3; ++damaged) {
    for (size_t bit = 0; bit < kBaseOffsetBits; ++bit) {
      std::vector<uint8_t> records = batches_at({103, 107, 111});
      records[damaged * size + bit / 8] ^= static_cast<uint8_t>(1 << (bit % 8));
      const std::optional<Bytes> taken = ordered_batches(records, 103);
      EXPECT_TRUE(!taken || (damaged == 2 && taken->size() == 2 * size)) << damaged << ", bit " << bit;
    }
  }
}

TEST(BatchOrder, AFollowerGetsThroughGapsAndOverlaps) {
  const size_t size = batches_at({0}).size();
  const std::vector<uint8_t> records = batches_at({10, 16, 30});
  EXPECT_EQ(ordered_batches(records, 0).value().size(), 2 * size);
  EXPECT_EQ(ordered_batches(Bytes(records).last(size), 20).value().size(), size);
  EXPECT_EQ(ordered_batches(Bytes(records).first(2 * size + 8), 0).value().size(), 2 * size + 8);
  EXPECT_TRUE(ordered_batches(records, 11).has_value());
  EXPECT_TRUE(ordered_batches(records, 12, /*log_is_empty=*/true).has_value());
}

}  // namespace
}  // namespace pelton::storage::verification_test
