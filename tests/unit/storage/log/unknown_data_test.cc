// Loading a log never destroys what it does not understand, logs what it cuts, and lets the operator accept a loss.
#include <gtest/gtest.h>
#include <zlib.h>

#include <chrono>
#include <filesystem>
#include <string>
#include <vector>

#include "proto/records/crc32c.h"
#include "storage/format/checkpoint.h"
#include "storage/format/own_files.h"
#include "storage/log/recovery/recovery.h"
#include "storage/segment/loss_marker.h"
#include "tests/unit/storage/log/damaged_logs.h"

namespace pelton::storage::unknown_data_test {
namespace {

namespace fs = std::filesystem;
using test::fetched_offset;
using test::file_of;
using test::Harness;
using test::kLogEnd;
using test::logged_by;
using test::partition_contents;
using test::read_all;
using test::write_all;

// A message in format v0 or v1 with an empty key and value, which is shorter than a v2 header.
std::string legacy_message(int64_t offset, uint8_t magic) {
  std::vector<uint8_t> bytes(magic == 0 ? 26 : 34);
  store_be<int64_t>(bytes.data(), offset);
  store_be<int32_t>(bytes.data() + 8, static_cast<int32_t>(bytes.size() - 12));
  bytes[16] = magic;
  store_be<uint32_t>(bytes.data() + 12, static_cast<uint32_t>(crc32_z(0, bytes.data() + 16, bytes.size() - 16)));
  return {bytes.begin(), bytes.end()};
}

std::string changed_batch(int64_t offset, size_t position, uint8_t value) {
  std::vector<uint8_t> bytes = test::make_batch({});
  proto::set_base_offset(bytes, offset);
  bytes[position] = value;
  store_be<uint32_t>(bytes.data() + 17, proto::crc32c(Bytes(bytes).subspan(21)));
  return {bytes.begin(), bytes.end()};
}

void flip_byte(const std::string& path, size_t position) {
  std::string bytes = read_all(path);
  bytes[position] = static_cast<char>(bytes[position] ^ 1);
  write_all(path, bytes);
}

enum class Stop : uint8_t { kClean, kKilled, kKilledWithoutCheckpoints };

void fill_and_stop(Harness& h, Stop stop) {
  test::fill_four_segments(h);
  if (stop == Stop::kClean) return h.stop();
  if (stop == Stop::kKilledWithoutCheckpoints) return h.lose_power();
  h.save_checkpoints();
  h.crash();
}

void expect_refusal(Harness& h, const std::string& text) {
  auto before = partition_contents(h);
  for (int start = 0; start < 2; ++start) {
    h.start();
    EXPECT_TRUE(h.load_error.contains(text)) << h.load_error;
    EXPECT_TRUE(h.load_error.contains(h.partition(kAcceptLossMarker))) << h.load_error;
    h.crash();
    EXPECT_TRUE(partition_contents(h) == before);
  }
}

TEST(UnknownFormat, InAnySegmentKeepsEveryFile) {
  for (Stop stop : {Stop::kClean, Stop::kKilled, Stop::kKilledWithoutCheckpoints}) {
    for (int64_t base : {0, 10, 30}) {
      for (const std::string& bytes : {legacy_message(base, 0), legacy_message(base, 1), changed_batch(base, 16, 3)}) {
        Harness h(test::ten_batches_per_segment());
        fill_and_stop(h, stop);
        write_all(file_of(h, base, ".log"), bytes);
        expect_refusal(h, "message format v" + std::to_string(bytes[16]));
      }
    }
  }
}

TEST(UnknownFormat, AfterValidBatchesIsNotATornTail) {
  for (Stop stop : {Stop::kClean, Stop::kKilled, Stop::kKilledWithoutCheckpoints}) {
    for (const std::string& bytes : {legacy_message(kLogEnd, 1), changed_batch(kLogEnd, 16, 3)}) {
      Harness h(test::ten_batches_per_segment());
      fill_and_stop(h, stop);
      write_all(file_of(h, 30, ".log"), read_all(file_of(h, 30, ".log")) + bytes);
      expect_refusal(h, "(from offset 40) is intact");
    }
  }
}

TEST(UnknownFormat, AnUnknownCodecIsNotATornTail) {
  Harness h(test::ten_batches_per_segment());
  fill_and_stop(h, Stop::kKilled);
  write_all(file_of(h, 30, ".log"), read_all(file_of(h, 30, ".log")) + changed_batch(kLogEnd, 22, 7));
  expect_refusal(h, "unknown variant");
}

TEST(UnknownFormat, AnOldMagicWithAWrongChecksumIsDamage) {
  Harness h(test::ten_batches_per_segment());
  fill_and_stop(h, Stop::kKilled);
  std::string good = read_all(file_of(h, 30, ".log"));
  write_all(file_of(h, 30, ".log"), good + changed_batch(kLogEnd, 16, 0));
  h.start();
  EXPECT_EQ(h.load_error, "");
  EXPECT_EQ(read_all(file_of(h, 30, ".log")), good);
}

TEST(UnknownFormat, NewerSnapshotsAndEpochFilesAreKept) {
  for (Stop stop : {Stop::kClean, Stop::kKilledWithoutCheckpoints}) {
    Harness h(test::ten_batches_per_segment());
    fill_and_stop(h, stop);
    std::string snapshot = file_of(h, stop == Stop::kClean ? kLogEnd : 20, ".snapshot");
    std::string version_two("\0\2 of a snapshot", 16);
    write_all(snapshot, version_two);
    write_all(h.partition("leader-epoch-checkpoint"), "1\nnew\n");
    h.start();
    ASSERT_EQ(h.load_error, "");
    h.stop();
    EXPECT_EQ(read_all(snapshot + ".unknown-version"), version_two);
    EXPECT_EQ(read_all(h.partition("leader-epoch-checkpoint.unknown-version")), "1\nnew\n");
  }
}

TEST(Loading, AReadErrorIsNotDamage) {
  for (const char* name : {".snapshot", "leader-epoch-checkpoint"}) {
    Harness h(test::ten_batches_per_segment());
    fill_and_stop(h, Stop::kClean);
    auto before = partition_contents(h);
    h.io.fs.unreadable = name;
    h.start();
    EXPECT_NE(h.load_error, "");
    EXPECT_TRUE(partition_contents(h) == before);
  }
}

TEST(Loading, ACutIsLogged) {
  Harness h(test::ten_batches_per_segment());
  fill_and_stop(h, Stop::kKilledWithoutCheckpoints);
  size_t batch = fs::file_size(file_of(h, 10, ".log")) / 10;
  flip_byte(file_of(h, 10, ".log"), (4 * batch) + 70);
  std::string log = logged_by([&] { h.start(); });
  EXPECT_EQ(h.log->next_offset(), 14);
  EXPECT_TRUE(log.contains(file_of(h, 10, ".log") + " at position " + std::to_string(4 * batch) + ": " +
                           std::to_string(6 * batch) + " bytes from offset 14"))
      << log;
  for (int64_t base : {20, 30}) EXPECT_TRUE(log.contains("Deleting segment " + file_of(h, base, ".log"))) << log;
}

TEST(Loading, PreallocatedSegmentsLoseNoRecord) {
  for (Stop stop : {Stop::kKilled, Stop::kKilledWithoutCheckpoints}) {
    Harness h(test::ten_batches_per_segment());
    fill_and_stop(h, stop);
    for (int64_t base : {10, 30}) fs::resize_file(file_of(h, base, ".log"), 1 << 20);
    h.start();
    ASSERT_EQ(h.load_error, "");
    EXPECT_EQ(h.log->next_offset(), kLogEnd);
    for (int64_t offset = 0; offset < kLogEnd; ++offset) EXPECT_EQ(fetched_offset(h, offset), offset);
  }
}

TEST(Loading, ARepeatedRefusalReadsLittle) {
  Harness h;
  for (int i = 0; i < 20; ++i) h.append({.value_bytes = 1'000'000});
  h.settle();
  h.crash();
  flip_byte(file_of(h, 0, ".log"), 19'500'000);
  h.start();
  std::string error = h.load_error;
  h.io.fs.reads = 0;
  EXPECT_EQ(h.log_dir->load_log(*h.storage, h.observer, h.id, h.config).error().text, error);
  EXPECT_LT(h.io.fs.reads, 6);
  flip_byte(file_of(h, 0, ".log"), 19'500'000);
  EXPECT_TRUE(h.log_dir->load_log(*h.storage, h.observer, h.id, h.config).has_value());
}

TEST(AcceptedLoss, KeepsWhatItCutsAndReusesNoOffset) {
  Harness h(test::ten_batches_per_segment());
  test::fill_four_segments(h);
  h.crash();
  std::string segment = file_of(h, 10, ".log");
  size_t position = fs::file_size(segment) / 10 * 4;
  flip_byte(segment, position + 70);
  expect_refusal(h, "(from offset 14) are not valid batches");
  std::string damaged = read_all(segment);
  std::string later = read_all(file_of(h, 20, ".log"));
  write_all(h.partition(kAcceptLossMarker), "");
  for (int start = 0; start < 3; ++start) {
    h.start();
    ASSERT_EQ(h.load_error, "") << start;
    EXPECT_FALSE(fs::exists(h.partition(kAcceptLossMarker)));
    EXPECT_EQ(h.append({}).base_offset, kLogEnd + start);
    h.settle();
    EXPECT_EQ(fetched_offset(h, 13), 13);
    EXPECT_EQ(fetched_offset(h, 14), kLogEnd);
    h.crash();
  }
  EXPECT_EQ(read_all(segment) + read_all(segment + ".from-" + std::to_string(position) + ".cut"), damaged);
  EXPECT_EQ(read_all(file_of(h, 20, ".log.cut")), later);
  flip_byte(segment, 70);
  expect_refusal(h, "(from offset 10) are not valid batches");
}

TEST(AcceptedLoss, OpensALogAfterEveryKindOfRefusal) {
  for (int kind = 0; kind < 3; ++kind) {
    Harness h(test::ten_batches_per_segment());
    fill_and_stop(h, Stop::kClean);
    if (kind == 0) write_all(file_of(h, 0, ".log"), legacy_message(0, 1));
    for (int64_t base = kind == 1 ? 30 : 0; kind > 0 && base < kLogEnd; base += 10)
      fs::remove(file_of(h, base, ".log"));
    expect_refusal(h, "No file was modified");
    write_all(h.partition(kAcceptLossMarker), "");
    h.start();
    ASSERT_EQ(h.load_error, "") << kind;
    EXPECT_EQ(h.append({}).base_offset, kLogEnd);
    h.restart();
    ASSERT_EQ(h.load_error, "") << kind;
    EXPECT_EQ(fetched_offset(h, kLogEnd), kLogEnd);
  }
}

TEST(AcceptedLoss, GivesReadersPlaceholdersUntilABatchFollows) {
  Harness h(test::ten_batches_per_segment());
  fill_and_stop(h, Stop::kClean);
  fs::remove(file_of(h, 30, ".log"));
  expect_refusal(h, "the log ends at offset 30");
  write_all(h.partition(kAcceptLossMarker), "");
  h.start();
  ASSERT_EQ(h.load_error, "");
  // A last batch whose base offset is damaged is no part of the gap.
  const std::string intact = read_all(file_of(h, 20, ".log"));
  std::string damaged = intact;
  damaged[(intact.size() / 10 * 9) + sizeof(int64_t) - 1] = 20;
  write_all(file_of(h, 20, ".log"), damaged);
  EXPECT_FALSE(h.log->cover_gap_at_end(29, h.log->written_end()));
  write_all(file_of(h, 20, ".log"), intact);
  const FileSlice slice = h.log->cover_gap_at_end(30, h.log->written_end()).value_or(FileSlice());
  ASSERT_EQ(slice.length, proto::kBatchHeaderSize);
  EXPECT_EQ(proto::BatchView({slice.copy.get(), slice.length}).next_offset(), kLogEnd);
  h.append({});
  h.settle();
  EXPECT_FALSE(h.log->cover_gap_at_end(30, h.log->written_end()));
}

TEST(AcceptedLoss, NeedsNoReportIfAnEarlierReleaseHasConfirmedTheMarker) {
  Harness h(test::ten_batches_per_segment());
  fill_and_stop(h, Stop::kClean);
  flip_byte(file_of(h, 10, ".log"), 70);
  write_all(h.partition(kAcceptLossMarker), "Pelton has begun to apply this acceptance of a loss.\n");
  h.start();
  ASSERT_EQ(h.load_error, "");
  EXPECT_TRUE(fs::exists(file_of(h, 30, ".log.cut")));
}

TEST(AcceptedLoss, ChangesNothingInAnIntactLog) {
  Harness h(test::ten_batches_per_segment());
  fill_and_stop(h, Stop::kClean);
  auto before = partition_contents(h);
  write_all(h.partition(kAcceptLossMarker), "");
  h.start();
  h.stop();
  EXPECT_TRUE(partition_contents(h) == before);
}

}  // namespace
}  // namespace pelton::storage::unknown_data_test
