// A process that may open few files: what is pinned leaves some for the others, and what finds none goes on when there
// are some.
#include <gtest/gtest.h>

#include "storage/segment/descriptor_cache.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::few_files_test {
namespace {

using proto::ErrorCode;
using test::Harness;

constexpr int kSegments = 120;  // the harness has 100 files for them

LogConfig one_batch_a_segment() {
  LogConfig config;
  config.segment_bytes = 400;
  return config;
}

void fill(Harness& h) {
  for (int i = 0; i < kSegments; ++i) {
    ASSERT_EQ(h.append({.value_bytes = 200}).error, ErrorCode::kNone);
    h.settle();
  }
  EXPECT_LE(h.storage->descriptors->open_files(), 100u);
}

TEST(FewFiles, SlicesPinAPartOfThem) {
  Harness h(one_batch_a_segment());
  fill(h);
  std::vector<FileSlice> slices;
  int64_t next = 0;
  auto read = [&](bool needed) { return h.log->read(next, 1000, h.log->written_end(), true, needed); };
  auto pin_all = [&](bool needed) {
    while (true) {
      auto slice = read(needed);
      if (!slice || slice->length == 0) return slice ? ErrorCode::kNone : slice.error();
      slices.push_back(std::move(*slice));
      ++next;
    }
  };
  EXPECT_EQ(pin_all(false), ErrorCode::kNone) << "nothing, and no error";
  EXPECT_EQ(slices.size(), 50u);
  EXPECT_EQ(pin_all(true), ErrorCode::kKafkaStorageError);
  EXPECT_EQ(slices.size(), 75u);
  EXPECT_GT(h.log->read(0, 1000, h.log->written_end(), true, false)->length, 0u) << "it is open already";
  slices.pop_back();
  EXPECT_GT(read(true)->length, 0u);
  EXPECT_EQ(read(false)->length, 0u);
  slices.resize(49);
  EXPECT_GT(read(false)->length, 0u);
}

TEST(FewFiles, ALogThatIsKeptOpenIsWrittenWithoutAnother) {
  Harness h(one_batch_a_segment());
  h.log->keep_open();
  fill(h);
  for (int64_t offset = 0; offset + 1 < kSegments; ++offset) h.read_bytes(offset, 1000);
  h.io.fs.no_descriptors = true;
  EXPECT_EQ(h.append({}).error, ErrorCode::kNone);
  h.settle();
  EXPECT_EQ(h.observer.suspensions, 0);
  EXPECT_EQ(h.log->synced_end().offset, kSegments + 1);
  h.io.fs.no_descriptors = false;
  h.restart();
  EXPECT_EQ(h.log->next_offset(), kSegments + 1);
}

TEST(FewFiles, AnAppendThatFindsNoneFailsOnce) {
  Harness h;
  h.append({});
  h.settle();
  h.restart();
  h.read_bytes(0, 1000);
  h.io.fs.no_descriptors = true;
  EXPECT_EQ(h.append({}).error, ErrorCode::kKafkaStorageError);
  h.turn();
  EXPECT_EQ(h.observer.failures, 0);
  h.io.fs.no_descriptors = false;
  h.io.time_ns += 1'100'000'000;
  h.turn();
  EXPECT_EQ(h.append({}).base_offset, 1);
}

TEST(FewFiles, ASyncThatFindsNoneStartsAgainLater) {
  LogConfig config;
  config.flush_messages = kFlushNever;
  Harness h(config);
  h.append({});
  h.turn();
  h.log->request_sync();
  h.settle();
  h.append({});
  h.turn();
  int open = h.io.fs.open_files;
  for (int i = 0; i < 5; ++i) {
    h.io.time_ns += 30'000'000'000;
    h.turn();
  }
  ASSERT_LT(h.io.fs.open_files, open) << "nobody has used it for a while";
  h.io.fs.no_descriptors = true;
  h.log->request_sync();
  h.settle();
  EXPECT_EQ(h.observer.failures, 0);
  EXPECT_EQ(h.log->synced_end().offset, 1);
  h.io.fs.no_descriptors = false;
  h.io.time_ns += 200'000'000;
  h.settle();
  EXPECT_EQ(h.log->synced_end().offset, 2);
}

}  // namespace
}  // namespace pelton::storage::few_files_test
