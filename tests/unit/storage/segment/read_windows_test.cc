// Small slices in memory: their bytes are the file's, for as long as they are held, and cost few reads.
#include "storage/segment/read_windows.h"

#include <random>

#include "tests/unit/storage/harness.h"

namespace pelton::storage::test::read_windows_test {
namespace {

class Windows : public testing::Test, protected Harness {
 protected:
  static constexpr uint32_t kOneBatch = 1;

  void write(int count, size_t value_bytes = 4000) {
    for (int i = 0; i < count; ++i) append({.value_bytes = value_bytes, .fill = fill_++});
    settle();
  }
  FileSlice take(int64_t offset, uint32_t max_bytes = kOneBatch, bool cached = true) {
    FileSlice slice = log->read(offset, max_bytes, log->written_end(), true).value();
    if (cached) io.read_ahead(slice.file, slice.position, ReadWindow::kBytes);
    storage->windows->copy(slice);
    return slice;
  }
  bool is_the_files(const FileSlice& slice) {
    std::vector<uint8_t> bytes(slice.length);
    return slice.copy && io.fs.pread(slice.file, bytes, slice.position) == bytes.size() &&
           std::ranges::equal(bytes, Bytes(slice.copy.get(), slice.length));
  }

 private:
  uint8_t fill_ = 0;
};

TEST_F(Windows, ConsumersAtTheEndCostOneReadForEver) {
  for (int64_t offset = 0; offset < 100; ++offset) {
    write(1);
    for (int consumer = 0; consumer < 3; ++consumer) ASSERT_TRUE(is_the_files(take(offset)));
  }
  EXPECT_EQ(io.tried_reads, 1);
}

TEST_F(Windows, ShortSlicesAtTheEndHaveWindowsOfTheirOwn) {
  write(40);
  std::vector<FileSlice> held;
  for (size_t i = 0; i < ReadWindows::kCount; ++i) held.push_back(take(static_cast<int64_t>(2 * i)));
  const auto reads = io.tried_reads;
  for (int64_t offset = 40; offset < 140; ++offset) {
    write(1, 300);
    ASSERT_TRUE(is_the_files(take(offset)));
  }
  EXPECT_EQ(io.tried_reads, reads + 1);
}

TEST_F(Windows, WhoGoesThroughALogCostsOneReadForEachWindow) {
  constexpr int kBatches = 1 + 2 + 4 + 8 + 5 * 16;
  write(kBatches);
  for (int64_t offset = 0; offset < kBatches; ++offset) ASSERT_TRUE(is_the_files(take(offset)));
  EXPECT_EQ(io.tried_reads, 4 + 5);
}

TEST_F(Windows, ADamagedBatchHidesNoOthers) {
  write(100);
  std::string path = partition(segment_file_name(0, kLogSuffix)), bytes = read_all(path);
  size_t batch = bytes.size() / 100;
  constexpr size_t kLastOffsetDelta = 23;
  bytes[10 * batch + kLastOffsetDelta] = 1;
  write_all(path, bytes);
  ASSERT_TRUE(take(9, 16'000).copy);
  EXPECT_EQ(take(50).position, 50 * batch);
}

TEST_F(Windows, WhatIsLargeOrColdStaysInItsFile) {
  write(10);
  EXPECT_FALSE(take(0, kOneBatch, /*cached=*/false).copy);
  EXPECT_FALSE(take(0, 16 * 1024 + 1).copy);
  EXPECT_TRUE(is_the_files(take(0, 16 * 1024)));
}

TEST_F(Windows, WhenAllArePinnedSlicesStayInTheirFiles) {
  write(100);
  std::vector<FileSlice> held;
  for (size_t i = 0; i < ReadWindows::kCount; ++i) held.push_back(take(static_cast<int64_t>(2 * i)));
  EXPECT_FALSE(take(90).copy);
  held.pop_back();
  EXPECT_TRUE(is_the_files(take(90)));
  for (const FileSlice& slice : held) EXPECT_TRUE(is_the_files(slice));
}

TEST_F(Windows, HeldSlicesKeepTheirBytesThroughAppendsRollsAndOtherReaders) {
  config.segment_bytes = 1 << 20;
  restart();
  std::mt19937 random(1);
  std::array<FileSlice, 3> held;
  int64_t behind = 0;
  for (int round = 0; round < 2000; ++round) {
    write(1, random() % 6000);
    int64_t end = log->written_end().offset;
    int64_t offset = round / 100 % 2 == 0 ? end - 1 : random() % 8 != 0 ? behind++ : random() % end;
    FileSlice& slice = held[random() % held.size()] = take(offset, random() % 16'000);
    for (const FileSlice& each : held) ASSERT_TRUE(each.length == 0 || is_the_files(each)) << round;
    ASSERT_EQ(proto::BatchView(Bytes(slice.copy.get(), slice.length)).base_offset(), offset);
  }
}

}  // namespace
}  // namespace pelton::storage::test::read_windows_test
