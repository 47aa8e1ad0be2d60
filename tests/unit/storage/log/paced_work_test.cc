#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "storage/dir/log_dirs.h"
#include "storage/file/disk_scheduler.h"
#include "storage/file/paced_files.h"
#include "storage/file/write_budget.h"
#include "storage/log/write/catch_up.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/write_gate.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::test::paced_work_test {
namespace {

constexpr uint64_t kMs = 1'000'000;
constexpr size_t kMiB = 1 << 20;
constexpr uint64_t kStepBytes = 128 << 10;

// "t-0" is a page-cache topic, and "synced-0" is on the same disk. Operations take no time, so a step has 128 KiB.
class PacedWork : public ::testing::Test {
 protected:
  static LogConfig page_cache_config() {
    LogConfig config;
    config.flush_messages = kFlushNever;
    config.segment_bytes = 4 * kMiB;
    return config;
  }

  void SetUp() override {
    h.io.fs.reported_space = FileSystemSpace{.total_bytes = uint64_t{1} << 40, .usable_bytes = uint64_t{1} << 39};
    h.storage->deletions->use_scheduler(h.log_dir->path(), h.log_dir->scheduler);
    h.io.fs.shrinks_files = true;
    synced = &add_synced_log(0);
  }
  void TearDown() override {
    h.io.auto_complete = true;
    h.io.holds_writes = h.io.holds_tasks = false;
    h.storage->syncs->abandon_journals();
    logs.clear();
  }

  Log& add_synced_log(int32_t partition) {
    logs.push_back(*h.log_dir->create_log(*h.storage, observer, {"synced", partition}, h.topic_id, LogConfig{}));
    return *logs.back();
  }
  void append_to(Log& log, size_t bytes = 10) {
    log.append(h.batches.emplace_back(make_batch({.value_bytes = bytes})), 0, AppendOrigin::kClient, 0);
    h.turn();
  }
  void pass_ms(int count) {
    for (int i = 0; i < count; ++i) {
      h.io.time_ns += kMs;
      for (int turn = 0; turn < 3; ++turn) h.turn();
    }
  }
  void let_clients_wait() {
    for (int i = 0; i < 2; ++i) {
      append_to(*synced);
      pass_ms(10);
    }
    ASSERT_TRUE(disk().pacing(h.io.time_ns));
  }
  // Returns false if the temporary directory has no O_DIRECT.
  bool start_journal() {
    h.storage->syncs->use_journals({.max_bytes = 8 * kMiB});
    for (int i = 0; i < 3; ++i) let_clients_wait();
    return h.storage->counters.journal_writes > 0;
  }
  std::string add_deleted_file(size_t bytes) const {
    const std::string path = h.partition("00000000000000000007.log.deleted");
    write_all(path, std::string(bytes, 'x'));
    h.storage->deletions->delete_files({path}, 0, nullptr, bytes);
    return path;
  }
  // Appends what a follower outside the ISR has fetched.
  void fetch_into(Log& replica, bool paced = true) {
    replica.append(h.batches.emplace_back(make_batch({.value_bytes = kMiB})), 0, AppendOrigin::kClient, 0);
    replica.catch_up().on_appended(paced);
    h.turn();
  }
  [[nodiscard]] uint64_t written_back_bytes() const {
    uint64_t bytes = 0;
    for (const FileRange& range : h.io.fs.writebacks) bytes += range.length;
    return bytes;
  }
  [[nodiscard]] DiskScheduler& disk() const { return *h.log_dir->scheduler; }

  Harness h{page_cache_config()};
  Observer observer;
  std::vector<std::unique_ptr<Log>> logs;
  Log* synced = nullptr;
};

TEST_F(PacedWork, WritebackStartsEarlyOnlyWhileClientsWaitForSyncs) {
  append_to(*h.log, kMiB);
  for (int i = 0; i < 2; ++i) {
    append_to(*synced);
    h.io.time_ns += 5000 * kMs;
  }
  append_to(*h.log, kMiB);
  pass_ms(50);
  EXPECT_TRUE(h.io.fs.writebacks.empty()) << "a sync now and then is no steady stream";

  let_clients_wait();
  append_to(*h.log);
  EXPECT_EQ(disk().totals(DiskWork::kWriteback).backlog_bytes, 2 * kMiB);
  EXPECT_TRUE(h.io.fs.writebacks.empty()) << "the shard does not write back";
  pass_ms(50);
  uint64_t position = 0;
  for (const FileRange& range : h.io.fs.writebacks) {
    EXPECT_EQ(range.position, position);
    EXPECT_LE(range.length, 2 * kStepBytes);
    position += range.length;
  }
  EXPECT_GT(position, (2 * kMiB) - kStepBytes);
  EXPECT_LE(position, 2 * kMiB) << "the page that takes the next append is left alone";
  EXPECT_EQ(disk().totals(DiskWork::kWriteback).backlog_bytes, 0U);
  EXPECT_EQ(h.log->synced_end().offset, 0) << "writeback makes nothing durable";

  h.io.fs.writebacks.clear();
  h.io.time_ns += 11'000 * kMs;
  h.turn();
  append_to(*h.log, kMiB);
  pass_ms(50);
  EXPECT_TRUE(h.io.fs.writebacks.empty());
}

TEST_F(PacedWork, AFailedWritebackFailsTheLogBeforeASyncCanSucceed) {
  let_clients_wait();
  append_to(*h.log, kMiB);
  h.io.holds_tasks = true;
  pass_ms(2);
  ASSERT_EQ(h.io.tasks.size(), 1U);
  const uint64_t syncs = h.storage->counters.syncs;
  h.io.fs.writeback_error = EIO;
  h.io.end_task();
  h.log->request_sync();
  pass_ms(2);
  h.io.holds_tasks = false;
  pass_ms(20);
  EXPECT_EQ(h.storage->counters.syncs, syncs);
  EXPECT_TRUE(h.log->failed());
  EXPECT_EQ(h.observer.last_error.code, EIO);
  EXPECT_EQ(h.log->synced_end().offset, 0);
  EXPECT_FALSE(synced->failed());
}

TEST_F(PacedWork, AStepThatHasNotBegunGivesWayToASyncOfItsLog) {
  let_clients_wait();
  append_to(*h.log, kMiB);
  h.io.holds_tasks = true;
  pass_ms(2);
  const uint64_t syncs = h.storage->counters.syncs;
  h.log->request_sync();
  EXPECT_GT(h.storage->counters.syncs, syncs) << "the sync does not wait for a thread";
  h.io.holds_tasks = false;
  h.settle();
  EXPECT_EQ(h.log->synced_end().offset, 1);
  EXPECT_TRUE(h.io.fs.writebacks.empty());
}

TEST_F(PacedWork, ALogMayBeDestroyedDuringAStep) {
  let_clients_wait();
  append_to(*h.log, kMiB);
  h.io.holds_tasks = true;
  pass_ms(2);
  h.io.end_task();
  h.log.reset();
  h.io.holds_tasks = false;
  pass_ms(5);
  EXPECT_EQ(written_back_bytes(), kMiB);
  EXPECT_TRUE(h.storage->syncs->idle());
  EXPECT_EQ(disk().totals(DiskWork::kWriteback).backlog_bytes, 0U);
}

TEST_F(PacedWork, TheSyncOfARolledSegmentWaitsForItsWriteback) {
  for (int i = 0; i < 3; ++i) append_to(*h.log, kMiB);
  let_clients_wait();
  append_to(*h.log, kMiB);
  const uint64_t syncs = h.storage->counters.syncs;
  for (int i = 0; i < 100 && h.storage->counters.syncs == syncs; ++i) {
    h.io.time_ns += kMs;
    h.turn();
  }
  EXPECT_GE(written_back_bytes(), 3 * kMiB);
  pass_ms(10);
  EXPECT_EQ(h.log->recovery_point(), 3);
}

TEST_F(PacedWork, ARolledSegmentIsWrittenBackInStepsOnADiskThatIsNotPaced) {
  for (int i = 0; i < 4; ++i) append_to(*h.log, kMiB);
  const uint64_t syncs = h.storage->counters.syncs;
  for (int i = 0; i < 100 && h.storage->counters.syncs == syncs; ++i) {
    h.io.time_ns += kMs;
    h.turn();
  }
  EXPECT_GE(written_back_bytes(), 3 * kMiB);
  pass_ms(10);
  EXPECT_LT(written_back_bytes(), (3 * kMiB) + kStepBytes) << "the active segment keeps its burst";
  EXPECT_EQ(h.log->recovery_point(), 3);
}

TEST_F(PacedWork, AReplicaThatCatchesUpIsWrittenBackAndRarelySynced) {
  let_clients_wait();
  Log& replica = add_synced_log(1);
  fetch_into(replica);
  pass_ms(10);
  ASSERT_EQ(replica.durable_end().offset, 1) << "a new log is synced at once";
  const uint64_t syncs = h.storage->counters.syncs;
  const uint64_t deferred_writes = h.storage->counters.deferred_writes;
  h.io.fs.writebacks.clear();
  h.io.fs.log_writes.clear();
  for (int i = 0; i < 15; ++i) {
    fetch_into(replica);
    pass_ms(3);
    EXPECT_FALSE(replica.catch_up().is_ahead());
  }
  EXPECT_EQ(h.storage->counters.syncs, syncs);
  EXPECT_EQ(h.storage->counters.deferred_writes, deferred_writes + 15) << "the shard does not write them";
  EXPECT_GE(h.io.fs.log_writes.size(), 15 * kMiB / kStepBytes) << "no write creates a folio larger than a step";
  EXPECT_GT(written_back_bytes(), (15 * kMiB) - (2 * kStepBytes));
  fetch_into(replica);
  pass_ms(5);
  EXPECT_EQ(replica.durable_end().offset, 17);
  EXPECT_EQ(h.storage->counters.syncs, syncs + 1);
}

TEST_F(PacedWork, TheWritebackOfAReplicaMakesRoomInTheBudget) {
  let_clients_wait();
  Log& replica = add_synced_log(1);
  fetch_into(replica);
  pass_ms(10);
  WriteGate& copies = *replica.write_gate(WriteClass::kCopy);
  const uint64_t bound = disk().write_budget().bound();
  // The writeback begins at the next tick of the clock.
  uint64_t fetched = 0;
  for (; fetched < 100 * kMiB && copies.admit(1, kMiB); fetched += kMiB) {
    fetch_into(replica);
    for (int turn = 0; turn < 3; ++turn) h.turn();
  }
  EXPECT_GE(fetched, bound);
  EXPECT_LE(fetched, bound + kMiB);
  EXPECT_TRUE(synced->write_gate(WriteClass::kLive)->admit(2, kMiB)) << "copies wait first";
  pass_ms(20);
  EXPECT_TRUE(copies.admit(1, kMiB));
  EXPECT_EQ(disk().write_budget().unwritten_bytes(), 0U);
  EXPECT_EQ(replica.durable_end().offset, 1);
}

TEST_F(PacedWork, AReplicaIsWrittenBackOnADiskThatIsNotPacedToo) {
  Log& replica = add_synced_log(1);
  for (int i = 0; i < 4; ++i) {
    fetch_into(replica);
    pass_ms(5);
    EXPECT_EQ(disk().write_budget().unwritten_bytes(), 0U);
  }
  EXPECT_EQ(replica.durable_end().offset, 1);
}

TEST_F(PacedWork, AReplicaThatWritesWaitForIsSyncedAsItGoes) {
  Log& replica = add_synced_log(1);
  for (int i = 1; i < 4; ++i) {
    fetch_into(replica, /*paced=*/false);
    pass_ms(3);
    EXPECT_EQ(replica.durable_end().offset, i);
  }
  EXPECT_TRUE(h.io.fs.writebacks.empty());
}

TEST_F(PacedWork, APostponedSyncFollowsARequestTheEndOfTheCatchUpOrATimer) {
  let_clients_wait();
  Log& replica = add_synced_log(1);
  fetch_into(replica);
  pass_ms(10);
  const std::vector<std::function<void()>> causes{[&] { replica.catch_up().request_sync(); },
                                                  [&] { replica.catch_up().end(); }, [&] { pass_ms(2000); }};
  for (const auto& cause : causes) {
    fetch_into(replica);
    pass_ms(10);
    EXPECT_EQ(replica.durable_end().offset, replica.next_offset() - 1);
    cause();
    pass_ms(5);
    EXPECT_EQ(replica.durable_end().offset, replica.next_offset());
  }
}

TEST_F(PacedWork, ADeletedFileShrinksInStepsOnlyWhileClientsWait) {
  const std::string path = add_deleted_file(kMiB);
  pass_ms(20);
  EXPECT_FALSE(std::filesystem::exists(path));
  EXPECT_TRUE(h.io.fs.shrinks.empty());
  let_clients_wait();
  const int open_files = h.io.fs.open_files;
  add_deleted_file(kMiB);
  pass_ms(20);
  EXPECT_EQ(h.io.fs.shrinks, std::vector<uint64_t>(kMiB / kStepBytes, kStepBytes));
  EXPECT_TRUE(h.storage->deletions->idle());
  EXPECT_EQ(h.io.fs.open_files, open_files);
  EXPECT_EQ(disk().totals(DiskWork::kDeletion).backlog_bytes, 0U);
}

TEST_F(PacedWork, AFullDiskEndsThePacingOfADeletion) {
  let_clients_wait();
  add_deleted_file(64 * kMiB);
  pass_ms(1);
  const size_t steps = h.io.fs.shrinks.size();
  EXPECT_GT(disk().totals(DiskWork::kDeletion).backlog_bytes, 48 * kMiB);
  h.storage->deletions->expedite(h.log_dir->path());
  pass_ms(2);
  EXPECT_TRUE(h.storage->deletions->idle());
  EXPECT_EQ(h.io.fs.shrinks.size(), steps);
}

TEST_F(PacedWork, ACheckpointSpreadsItsSyncsAndATruncationDoesNotWaitForThem) {
  if (!start_journal()) GTEST_SKIP() << "impossible here: the temporary directory does not support O_DIRECT";
  for (int32_t i = 1; i < 8; ++i) append_to(add_synced_log(i));
  pass_ms(10);
  std::vector<int64_t> before;
  before.reserve(logs.size());
  for (const auto& log : logs) before.push_back(log->synced_end().offset);
  const auto synced_logs = [&] {
    int count = 0;
    for (size_t i = 0; i < logs.size(); ++i) count += logs[i]->synced_end().offset > before[i] ? 1 : 0;
    return count;
  };
  // The ring is 1/4 full after about 1 s.
  for (size_t i = 0; i < 1000 && synced_logs() == 0; ++i) {
    append_to(*logs[i % logs.size()], 8 << 10);
    pass_ms(5);
  }
  pass_ms(10);
  EXPECT_EQ(synced_logs(), 1);
  EXPECT_GT(disk().totals(DiskWork::kCheckpoint).backlog_bytes, 0U);
  pass_ms(50);
  EXPECT_EQ(synced_logs(), 2);
  synced->truncate(synced->next_offset() - 1);
  pass_ms(40);
  EXPECT_FALSE(synced->truncating());
  EXPECT_LT(synced_logs(), 8);
  pass_ms(500);
  EXPECT_EQ(synced_logs(), 8);
  EXPECT_EQ(disk().totals(DiskWork::kCheckpoint).backlog_bytes, 0U);
}

TEST_F(PacedWork, WhatPilesUpDuringAStallStaysInTheJournal) {
  if (!start_journal()) GTEST_SKIP() << "impossible here: the temporary directory does not support O_DIRECT";
  const uint64_t syncs = h.storage->counters.syncs;
  h.io.holds_writes = true;
  for (int i = 0; i < 20; ++i) {
    append_to(*synced, 8 << 10);
    pass_ms(2);
  }
  h.io.holds_writes = false;
  append_to(*synced, 8 << 10);
  pass_ms(5);
  EXPECT_EQ(synced->durable_end().offset, synced->next_offset());
  EXPECT_EQ(h.storage->counters.syncs, syncs);
}

TEST_F(PacedWork, ACopyIsWrittenBackInStepsAndReportsTheirErrors) {
  PacedFiles files(h.io, DiskWork::kMove, h.log_dir->scheduler);
  const FileFd copy = *files.open(h.dir / "copy", OpenMode::kCreateNew);
  std::string bytes;
  for (size_t i = 0; bytes.size() < kMiB; ++i) bytes += std::to_string(i);
  const iovec piece{bytes.data(), kMiB};
  ASSERT_TRUE(files.pwritev(copy, &piece, 1, 0));
  EXPECT_TRUE(h.io.fs.writebacks.empty());
  let_clients_wait();
  ASSERT_TRUE(files.pwritev(copy, &piece, 1, kMiB));
  EXPECT_EQ(h.io.fs.writebacks.size(), kMiB / kStepBytes);
  std::vector<uint8_t> read(3 * kMiB);
  EXPECT_EQ(files.pread(copy, read, 0), 2 * kMiB);
  EXPECT_TRUE(std::string(read.begin(), read.begin() + (2 * kMiB)) == bytes.substr(0, kMiB) + bytes.substr(0, kMiB));
  h.io.fs.writeback_error = EIO;
  EXPECT_EQ(files.pwritev(copy, &piece, 1, 0).error().code, EIO);
  files.close(copy);
}

TEST_F(PacedWork, OnlyColdReadsTakeSteps) {
  write_all(h.dir / "source", std::string(4 * kMiB, 'x'));
  PacedFiles files(h.io, DiskWork::kCompaction, h.log_dir->scheduler);
  const FileFd source = *files.open(h.dir / "source", OpenMode::kRead);
  let_clients_wait();
  std::vector<uint8_t> read(kMiB);
  h.io.fs.cached_end = kMiB + kStepBytes;
  EXPECT_EQ(files.pread(source, read, 0), kMiB);
  EXPECT_TRUE(h.io.fs.loads.empty());
  EXPECT_EQ(files.pread(source, read, kMiB), kMiB);
  ASSERT_EQ(h.io.fs.loads.size(), (kMiB / kStepBytes) - 1);
  EXPECT_EQ(h.io.fs.loads.front().position, kMiB + kStepBytes);
  files.close(source);
}

TEST_F(PacedWork, StepsFlushWhatNoSyncOfAClientHas) {
  PacedFiles files(h.io, DiskWork::kMove, h.log_dir->scheduler);
  const FileFd copy = *files.open(h.dir / "copy", OpenMode::kCreateNew);
  std::string bytes(kStepBytes, 'x');
  const iovec piece{bytes.data(), bytes.size()};
  let_clients_wait();
  const int flushes = h.io.fs.syncs;
  uint64_t position = 0;
  for (; position < 4 * kMiB; position += kStepBytes) {
    ASSERT_TRUE(files.pwritev(copy, &piece, 1, position));
    disk().note_client_sync(kMs, h.io.time_ns);
  }
  EXPECT_EQ(h.io.fs.syncs, flushes);
  h.io.fs.sync_error = EIO;
  Status wrote;
  for (; position < 8 * kMiB && wrote; position += kStepBytes) wrote = files.pwritev(copy, &piece, 1, position);
  EXPECT_FALSE(wrote) << "a failed flush may have lost the bytes";
  EXPECT_EQ(h.io.fs.syncs, flushes + 1);
  h.io.fs.sync_error = 0;
  files.close(copy);
}

TEST(DiskSchedulers, LogDirectoriesOnOneFileSystemShareOne) {
  const pelton::test::TempDir dir;
  TestIo io;
  const auto opened = LogDirs::open(io, {.paths = {dir / "a", dir / "b"}});
  ASSERT_TRUE(opened.has_value()) << opened.error();
  const std::vector<LogDir*> online = (*opened)->online();
  EXPECT_EQ(online[0]->scheduler, online[1]->scheduler);
  EXPECT_EQ((*opened)->scheduler_of(online[0]->scheduler->device() + 1), nullptr);
}

}  // namespace
}  // namespace pelton::storage::test::paced_work_test
