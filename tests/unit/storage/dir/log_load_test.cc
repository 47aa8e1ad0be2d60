// Placeholders of unopened logs, and loading a log with a workspace of its own.
#include "storage/dir/log_load.h"

#include <gtest/gtest.h>

#include <chrono>
#include <filesystem>
#include <fstream>
#include <memory>
#include <string>

#include "storage/format/checkpoint.h"
#include "storage/log/core/log_compaction.h"
#include "storage/segment/segment.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::log_load_test {
namespace {

namespace fs = std::filesystem;
using test::Harness;

void append_batches(Harness& h, int count) {
  for (int i = 0; i < count; ++i) {
    h.append({.value_bytes = 3000});
    h.settle();
  }
}

void start_unopened(Harness& h) {
  h.loop = std::make_unique<Loop>(h.io);
  h.storage = std::make_unique<ShardStorage>(*h.loop, 100);
  auto expected = [&](const std::string& /*topic*/) { return h.topic_id; };
  h.log_dir = LogDir::open(h.io, {.path = h.dir / "data", .expected_topic_id = expected}).value();
  h.log = LogLoad::defer(*h.log_dir, *h.storage, h.observer, h.id, h.topic_id, h.config, /*few_logs=*/false);
  ASSERT_TRUE(h.log && h.log->unopened());
  LogLoad::write_marks(*h.log);
  ASSERT_TRUE(h.log_dir->settle());
  h.log_dir->all_loaded();
}

void stop_unopened(Harness& h) {
  LogLoad::leave_unopened(*h.log, h.id);
  h.stop();
}

// Returns whether recovery was skipped.
Result<bool, LoadError> open_log(Harness& h) {
  LogLoad::Workspace workspace(h.io);
  LogLoad load(*h.log, h.id, h.config);
  load.read(workspace);
  load.sync(h.io.fs);
  const int reads = h.io.fs.reads;
  auto log = load.finish(*h.log);
  EXPECT_EQ(h.io.fs.reads, reads) << "the shard has read a file";
  if (!log) return std::unexpected(log.error());
  (*log)->take_over_from(*h.log);
  h.log = std::move(*log);
  return load.was_unchanged();
}

std::string first_segment(const Harness& h) { return h.partition(segment_file_name(0, kLogSuffix)); }

// A test runs faster than the clock of the file system ticks.
void backdate_partition(const Harness& h) {
  const auto earlier = fs::file_time_type::clock::now() - std::chrono::hours(1);
  for (const auto& entry : fs::directory_iterator(h.partition(""))) fs::last_write_time(entry.path(), earlier);
  fs::last_write_time(h.partition(""), earlier);
}

TEST(LogLoad, ALoadedLogIsReadAndAppendedTo) {
  LogConfig config;
  config.segment_bytes = 10'000;
  Harness h(config);
  append_batches(h, 8);
  const std::string sixth = h.read_bytes(5, 1);
  h.log->compaction().set_clean_end(3);
  h.stop();
  start_unopened(h);
  ASSERT_TRUE(open_log(h));
  EXPECT_EQ(h.log->compaction().clean_end(), 3);
  EXPECT_EQ(h.read_bytes(5, 1), sixth);
  append_batches(h, 1);
  h.crash();
  start_unopened(h);
  ASSERT_TRUE(open_log(h));
  EXPECT_EQ(h.log->compaction().clean_end(), 0);
  EXPECT_EQ(h.read_bytes(5, 1), sixth);
  EXPECT_EQ(h.append({}).base_offset, 9);
}

TEST(LogLoad, AnUnopenedLogKeepsItsCheckpointEntries) {
  Harness h;
  append_batches(h, 5);
  h.log->set_log_start_offset(2);
  h.log->compaction().set_clean_end(4);
  h.stop();
  start_unopened(h);
  stop_unopened(h);
  h.start();
  EXPECT_TRUE(h.log_dir->clean_start());
  const PartitionCheckpoint line = h.log_dir->checkpoint_of(h.id).value();
  EXPECT_EQ(line.recovery_point, 5);
  EXPECT_EQ(line.high_watermark, 5);
  EXPECT_EQ(line.log_start_offset, 2);
  EXPECT_EQ(line.clean_end, 4);
}

TEST(LogLoad, AnUnopenedLogKeepsItsMarkThroughCrashesAndShutdowns) {
  Harness h;
  append_batches(h, 5);
  h.stop();
  fs::remove(h.dir / "data/recovery-point-offset-checkpoint");
  start_unopened(h);
  h.crash();
  start_unopened(h);
  stop_unopened(h);
  fs::resize_file(first_segment(h), 4000);
  start_unopened(h);
  const auto refused = open_log(h);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().cause.code, EBADMSG);
  EXPECT_EQ(fs::file_size(first_segment(h)), 4000U);
}

TEST(LogLoad, AnUnrecoveredLogPreventsKafkasMarker) {
  Harness h;
  append_batches(h, 2);
  h.crash();
  const auto size = fs::file_size(first_segment(h));
  std::ofstream(first_segment(h), std::ios::app) << "a torn tail";
  start_unopened(h);
  stop_unopened(h);
  EXPECT_FALSE(fs::exists(h.dir / "data/.kafka_cleanshutdown"));
  backdate_partition(h);
  start_unopened(h);
  EXPECT_FALSE(open_log(h).value());
  EXPECT_EQ(fs::file_size(first_segment(h)), size);
}

TEST(LogLoad, RecoverySkipsOnlyAnUnchangedLog) {
  Harness h;
  append_batches(h, 3);
  h.stop();
  backdate_partition(h);
  start_unopened(h);
  h.crash();
  start_unopened(h);
  EXPECT_TRUE(open_log(h).value());
  h.crash();

  fs::last_write_time(first_segment(h), fs::file_time_type::clock::now() + std::chrono::hours(1));
  start_unopened(h);
  EXPECT_FALSE(open_log(h).value());
}

TEST(LogLoad, MisleadingModificationTimesDoNotHideAnAppend) {
  Harness h;
  append_batches(h, 3);
  h.restart();
  append_batches(h, 1);
  h.lose_power();
  backdate_partition(h);
  start_unopened(h);
  EXPECT_FALSE(open_log(h).value());
  EXPECT_EQ(h.log->next_offset(), 4);
}

TEST(LogLoad, APresumedTopicIdIsCheckedByTheLoad) {
  Harness h;
  append_batches(h, 1);
  h.stop();
  test::write_all(h.partition(kPartitionMetadata), format_partition_metadata(Uuid{{9, 9, 9}}));
  start_unopened(h);
  EXPECT_EQ(h.log_dir->partitions().front().topic_id, h.topic_id);
  const auto refused = open_log(h);
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().text.contains("names topic id"));
}

TEST(LogLoad, AFailedSyncIsRecordedForTheNextStartup) {
  Harness h;
  append_batches(h, 1);
  h.crash();
  start_unopened(h);
  h.io.fs.directory_sync_error = EIO;
  const auto refused = open_log(h);
  ASSERT_FALSE(refused);
  EXPECT_TRUE(refused.error().sync_failed);
  h.io.fs.directory_sync_error = 0;
  h.crash();
  h.start();
  EXPECT_EQ(LogLoad::defer(*h.log_dir, *h.storage, h.observer, h.id, h.topic_id, h.config, false), nullptr);
}

}  // namespace
}  // namespace pelton::storage::log_load_test
