// What a reader gets from the disk has been checked, and is checked again only after an eviction.
#include <gtest/gtest.h>
#include <unistd.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "storage/log/core/log_reader.h"
#include "storage/log/read/cold_read.h"
#include "tests/unit/storage/log/damaged_logs.h"

namespace pelton::storage::read_check_test {
namespace {

using test::Harness;
using Offsets = std::vector<int64_t>;
using Ranges = std::vector<OffsetRange>;
constexpr int64_t kRefused = -1;

// Returns the base offsets of the whole batches that a lookup finds, or kRefused. Each batch must have a valid CRC.
Offsets read_from(Harness& h, int64_t offset, uint32_t max_bytes = 1 << 20) {
  std::unique_ptr<ColdRead> cold;
  Result<FileSlice, proto::ErrorCode> slice;
  bool again = false;
  const auto resume = [](void* flag) { *static_cast<bool*>(flag) = true; };
  const auto lookup = [&] { slice = h.log->read(offset, max_bytes, h.log->written_end(), true); };
  while (!run_lookup(*h.storage, cold, &again, resume, lookup)) {
    while (!std::exchange(again, false)) h.turn();
  }
  if (!slice) return {kRefused};
  std::vector<uint8_t> sent(slice->length);
  EXPECT_EQ(::pread(slice->file, sent.data(), sent.size(), static_cast<off_t>(slice->position)), std::ssize(sent));
  Offsets found;
  for (Bytes rest = sent; rest.size() >= proto::kBatchHeaderSize;) {
    if (proto::BatchView(rest).size() > rest.size()) break;
    const proto::BatchView batch(rest.first(proto::BatchView(rest).size()));
    EXPECT_EQ(batch.crc(), batch.computed_crc());
    found.push_back(batch.base_offset());
    rest = rest.subspan(batch.size());
  }
  return found;
}

Offsets from_to(int64_t first, int64_t end) {
  Offsets all;
  while (first < end) all.push_back(first++);
  return all;
}

void flip(Harness& h, int64_t segment, size_t bit) {
  std::string bytes = test::read_all(test::file_of(h, segment, ".log"));
  bytes[bit / 8] = static_cast<char>(bytes[bit / 8] ^ (0x80 >> (bit % 8)));
  test::write_all(test::file_of(h, segment, ".log"), bytes);
}

void evict(Harness& h) {
  h.io.time_ns += 2 * CheckedRuns::kFreshNs;
  h.turn();
  h.io.says_cached = false;
  h.observer.damage.clear();
}

TEST(ReadCheck, AFlippedBitCostsOnlyItsBatch) {
  constexpr size_t kEpochBegin = proto::kBatchLengthEnd * 8;
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  const auto batch_bits = static_cast<size_t>(h.config.segment_bytes) / 10 * 8;
  for (const int64_t offset : {0, 12, 15, 19, 39}) {
    const int64_t base = offset / 10 * 10;
    for (size_t bit = 0; bit < (proto::kBatchHeaderSize + 1) * 8; bit += 3) {
      SCOPED_TRACE(testing::Message() << "offset " << offset << ", bit " << bit);
      const size_t place = (static_cast<size_t>(offset - base) * batch_bits) + bit;
      flip(h, base, place);
      evict(h);
      if (bit >= kEpochBegin && bit < kEpochBegin + 32) {
        EXPECT_EQ(read_from(h, base), from_to(base, base + 10));
      } else {
        // The reader of later offsets comes first, so it cannot start from what the others have found.
        if (offset + 1 < base + 10) {
          EXPECT_EQ(read_from(h, offset + 1), from_to(offset + 1, base + 10));
        }
        EXPECT_EQ(read_from(h, base), offset == base ? Offsets{kRefused} : from_to(base, offset));
        EXPECT_EQ(read_from(h, offset), Offsets{kRefused});
      }
      ASSERT_FALSE(h.observer.damage.empty());
      EXPECT_EQ(h.observer.damage, Ranges(h.observer.damage.size(), {offset, offset + 1}));
      flip(h, base, place);
      evict(h);
      ASSERT_EQ(read_from(h, offset), from_to(offset, base + 10));
      ASSERT_EQ(read_from(h, base), from_to(base, base + 10));
    }
  }
}

TEST(ReadCheck, ARangeIsReadOnceWhileItStaysCached) {
  Harness h;
  for (int offset = 0; offset < 300; ++offset) h.append({.value_bytes = 10'000});
  h.settle();
  const auto read_all = [&] {
    h.io.fs.bytes_read = 0;
    h.io.time_ns += 2 * CheckedRuns::kFreshNs;
    h.turn();
    for (int64_t offset = 0; offset < 300;) offset = read_from(h, offset, 200'000).back() + 1;
    return h.io.fs.bytes_read;
  };
  const auto cache_all = [&] { h.io.load_all(test::file_of(h, 0, ".log")); };
  cache_all();
  EXPECT_EQ(read_all(), 0U) << "what this process has appended";
  h.restart();
  cache_all();
  const uint64_t first = read_all();
  EXPECT_GE(first, h.log->size_bytes());
  EXPECT_LT(first, h.log->size_bytes() * 2);
  EXPECT_EQ(read_all(), 0U);
}

TEST(ReadCheck, AReadOfFewOffsetsNeedsLittleMoreThanTheirBatches) {
  for (const int32_t index_interval : {1, 4096, 25'000}) {
    Harness h({.index_interval_bytes = index_interval});
    for (int offset = 0; offset < 100; ++offset) h.append({.value_bytes = 10'000});
    h.settle();
    const auto batch_bytes = static_cast<uint32_t>(h.log->size_bytes() / 100);
    for (int64_t first = 0; first < 80; ++first) {
      const uint32_t limit = h.log->reader().limit_to_offsets(UINT32_MAX, first, first + 9);
      EXPECT_GE(limit, 10 * batch_bytes);
      EXPECT_LE(limit, 20 * batch_bytes);
    }
    EXPECT_EQ(h.log->reader().limit_to_offsets(100, 0, 9), 100U);
    EXPECT_GE(h.log->reader().limit_to_offsets(UINT32_MAX, 90, 1000), 10 * batch_bytes);
  }
}

TEST(ReadCheck, TheGapsOfCompactionAreNoDamage) {
  Harness h({.index_interval_bytes = 1, .replicated = true});
  const Offsets bases = {3, 7, 20, 1000};
  for (const int64_t base : bases) {
    std::vector<uint8_t>& batch = h.batches.emplace_back(test::make_batch({.records = 4}));
    proto::set_base_offset(batch, base);
    ASSERT_EQ(h.log->append_replicated(batch, 0, h.io.wall_ms()).bytes, batch.size());
  }
  h.settle();
  for (const int64_t offset : {1003, 500, 24, 15, 11, 0}) {
    evict(h);
    Offsets expected = bases;
    std::erase_if(expected, [&](int64_t base) { return base + 4 <= offset; });
    EXPECT_EQ(read_from(h, offset), expected);
    EXPECT_EQ(h.observer.damage, Ranges());
  }
}

TEST(ReadCheck, ALookupByTimeReturnsNoDamagedOffset) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  flip(h, 10, (static_cast<size_t>(h.config.segment_bytes) / 10 * 8 * 3) + 62);
  evict(h);
  const auto find = [&](int64_t offset) {
    const auto found = test::offset_for_timestamp(*h.log, test::kFirstTimestamp + offset, h.log->written_end());
    return found ? found->offset : kRefused;
  };
  EXPECT_EQ(find(13), kRefused);
  EXPECT_EQ(find(11), 11);
  EXPECT_EQ(find(19), 19);
}

TEST(ReadCheck, AnOffsetBeyondTheLogEndsTheSearchForTheLargestTime) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  const LogPosition upper = h.log->position_of(39).value_or(LogPosition{});
  flip(h, 30, (static_cast<size_t>(h.config.segment_bytes) / 10 * 8 * 8) + 40);
  evict(h);
  EXPECT_FALSE(test::max_timestamp(*h.log, upper).has_value());
}

}  // namespace
}  // namespace pelton::storage::read_check_test
