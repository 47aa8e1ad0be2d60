// Lookups while nothing of the files is in memory: no read waits for the disk where the lookup runs.
#include "storage/log/read/cold_read.h"

#include <gtest/gtest.h>

#include "storage/log/core/log_reader.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::cold_read_test {
namespace {

using test::Harness;

constexpr int64_t kTime = 1'700'000'000'000;

class ColdReadTest : public ::testing::Test {
 protected:
  // Two batches a segment, and a start after which nothing of them is in memory.
  void fill(int batches, size_t value_bytes = 100) {
    cold_.reset();
    for (int i = 0; i < batches; ++i) h_.append({.value_bytes = value_bytes, .timestamp = kTime + i});
    h_.settle();
    h_.restart();
    h_.io.fs.reads = 0;
  }
  template <class Lookup>
  void run(Lookup&& lookup) {
    bool again = false;
    while (!run_lookup(*h_.storage, cold_, &again, [](void* flag) { *static_cast<bool*>(flag) = true; }, lookup)) {
      again = false;
      const int reads = h_.io.fs.reads;
      while (!again) h_.turn();
      h_.io.fs.reads = reads;  // File threads may wait for the disk.
    }
  }

  // One segment, in which nothing but a walk from its beginning finds an offset.
  void fill_without_index(int batches) {
    h_.config.segment_bytes = 1 << 30;
    h_.config.index_interval_bytes = 1 << 30;
    h_.log->set_config(h_.config);
    fill(batches, 3000);
  }
  int64_t found_at(int64_t offset) {
    int64_t length = -1;
    run([&] {
      auto slice = h_.log->read(offset, 1 << 20, h_.log->written_end(), true);
      length = slice ? int64_t{slice->length} : -1;
    });
    return length;
  }

  static LogConfig small_segments() {
    LogConfig config;
    config.segment_bytes = 400;
    return config;
  }
  Harness h_{small_segments()};
  std::unique_ptr<ColdRead> cold_;
};

TEST_F(ColdReadTest, HundredsOfSegmentsAreLookedThroughWithoutWaiting) {
  fill(600);
  int64_t segment = -1;
  run([&] {
    auto search = h_.log->reader().search_timestamp(kTime + 599, h_.log->written_end());
    if (search && *search) segment = (*search)->segment_end;
  });
  EXPECT_GE(segment, 598);
  EXPECT_GT(h_.storage->counters.cold_lookups, 200u);
  EXPECT_EQ(h_.io.fs.reads, 0);
}

TEST_F(ColdReadTest, WhatTheDiskDoesNotGiveIsToldAndNotAskedForAgain) {
  fill(20);
  h_.io.read_error = EIO;
  h_.io.fs.unreadable = ".log";
  proto::ErrorCode error{};
  run([&] {
    auto slice = h_.log->read(5, 1000, h_.log->written_end(), true);
    error = slice ? proto::ErrorCode::kNone : slice.error();
  });
  EXPECT_EQ(error, proto::ErrorCode::kKafkaStorageError);
  EXPECT_EQ(h_.observer.unread, 1);
  EXPECT_EQ(h_.observer.last_error.code, EIO);
  EXPECT_EQ(h_.io.fs.reads, 0);
}

TEST_F(ColdReadTest, AWalkThroughAFileBeginsAnewFewTimes) {
  fill_without_index(10'000);
  EXPECT_GT(found_at(9'900), 3000);
  EXPECT_LT(h_.storage->counters.cold_lookups, 20u) << "of 30 MB";
  EXPECT_EQ(h_.io.fs.reads, 0);
}

TEST_F(ColdReadTest, WhereNobodyKnowsWhatIsInMemoryItIsGivenUpSoon) {
  fill_without_index(400);
  h_.io.tells_what_is_cached = false;
  EXPECT_GT(found_at(350), 3000);
  EXPECT_EQ(h_.storage->counters.cold_lookups, ColdRead::kMostUntold);
}

TEST_F(ColdReadTest, AnErrorThatPassesIsNotRemembered) {
  for (int error : {ENOMEM, EAGAIN, EINTR}) {
    fill(20);
    h_.io.read_error = error;
    EXPECT_GT(found_at(h_.log->next_offset() - 15), 0) << error;
    h_.io.read_error = 0;
  }
  EXPECT_EQ(h_.observer.unread, 0);
}

}  // namespace
}  // namespace pelton::storage::cold_read_test
