// Checks which files and directories are synced before a log's synced end, startup or the marker vouches for them.
#include <gtest/gtest.h>

#include <algorithm>
#include <filesystem>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "storage/log/core/active_producers.h"
#include "storage/log/write/sync_queue.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::sync_coverage_test {
namespace {

using Paths = std::set<std::string>;

struct Waiter : SyncWaiter {
  Waiter() {
    owner = this;
    done = [](void* self, int32_t result) { static_cast<Waiter*>(self)->results.push_back(result); };
  }
  std::vector<int32_t> results;
};

struct OtherLog {
  test::Observer observer;
  std::unique_ptr<Log> log;
};

struct Disk : test::Harness {
  Disk() : Harness({.segment_bytes = 400}) {}

  std::string relative(const std::string& path) const { return path.substr(dir.path().size() + 1); }

  // Runs syncs until none is left and returns their paths. The sync of `failing` fails. The log must not advance while
  // one of its syncs is in flight.
  Paths run_syncs(const std::string& failing = "") {
    Paths paths;
    int64_t before = log->synced_end().offset;
    io.auto_complete = false;
    turn();  // A group is written back before its first sync starts.
    for (turn(); !io.started.empty(); turn()) {
      most_in_flight = std::max(most_in_flight, io.started.size());
      EXPECT_EQ(log->synced_end().offset, before);
      std::string path = relative(io.fs.paths[io.started.front().file]);
      paths.insert(path);
      io.end(path == failing ? -EIO : 0);
    }
    io.auto_complete = true;
    return paths;
  }

  // Returns the paths inside the partition directory that startup or shutdown has synced since the last call.
  Paths take_bulk_synced() {
    Paths paths;
    for (const std::string& path : io.fs.bulk_synced) {
      if (path.starts_with(dir / "data/t-0")) paths.insert(relative(path));
    }
    io.fs.bulk_synced.clear();
    return paths;
  }

  void append_and_roll() {
    append({.value_bytes = 150});
    settle();
    append({.value_bytes = 150});
  }

  void append_to_others(int count) {
    while (std::ssize(others) < count) {
      TopicPartition partition{"many", static_cast<int32_t>(others.size())};
      OtherLog& other = *others.emplace_back(std::make_unique<OtherLog>());
      other.log = log_dir->create_log(*storage, other.observer, partition, topic_id, config).value();
    }
    for (auto& other : others) {
      batches.push_back(test::make_batch({}));
      other->log->append(batches.back(), 0, AppendOrigin::kClient, 0);
    }
  }

  std::vector<std::unique_ptr<OtherLog>> others;
  size_t most_in_flight = 0;
};

Paths paths_of_new_log() {
  return {"data", "data/t-0", "data/t-0/00000000000000000000.log", "data/t-0/leader-epoch-checkpoint",
          "data/t-0/partition.metadata"};
}

Paths paths_of_roll() {
  return {"data/t-0", "data/t-0/00000000000000000000.index", "data/t-0/00000000000000000000.timeindex",
          "data/t-0/00000000000000000001.log", "data/t-0/00000000000000000001.snapshot"};
}

TEST(SyncCoverage, ANewLogSyncsItsFilesAndBothDirectoriesOnce) {
  Disk disk;
  disk.append({});
  EXPECT_EQ(disk.run_syncs(), paths_of_new_log());
  EXPECT_EQ(disk.log->synced_end().offset, 1);
  disk.append({});
  EXPECT_EQ(disk.run_syncs(), Paths{"data/t-0/00000000000000000000.log"});
  EXPECT_EQ(disk.log->synced_end().offset, 2);
}

TEST(SyncCoverage, EachFailedSyncOfANewLogFailsIt) {
  for (const std::string& path : paths_of_new_log()) {
    Disk disk;
    disk.append({});
    disk.run_syncs(path);
    EXPECT_EQ(disk.observer.failures, 1) << path;
    EXPECT_EQ(disk.log->synced_end().offset, 0) << path;
  }
}

TEST(SyncCoverage, ARollSyncsTheClosedSegmentsFilesAndTheNewName) {
  Disk disk;
  disk.append_and_roll();
  disk.io.auto_complete = false;
  disk.turn();
  EXPECT_EQ(disk.log->recovery_point(), 0);
  EXPECT_EQ(disk.run_syncs(), paths_of_roll());
  EXPECT_EQ(disk.log->recovery_point(), 2);
}

TEST(SyncCoverage, EachFailedSyncOfARollFailsTheLog) {
  for (const std::string& path : paths_of_roll()) {
    Disk disk;
    disk.append_and_roll();
    disk.run_syncs(path);
    EXPECT_EQ(disk.observer.failures, 1) << path;
    EXPECT_EQ(disk.log->synced_end().offset, 1) << path;
    EXPECT_EQ(disk.log->recovery_point(), 0) << path;
  }
}

TEST(SyncCoverage, ARollWithoutDescriptorsLosesNoPath) {
  Disk disk;
  disk.append_and_roll();
  disk.io.auto_complete = false;
  disk.turn();
  disk.io.fs.no_descriptors = true;
  disk.run_syncs();
  EXPECT_EQ(disk.log->synced_end().offset, 1);
  disk.io.fs.no_descriptors = false;
  disk.io.time_ns += 200'000'000;
  EXPECT_EQ(disk.run_syncs(), paths_of_roll());
  EXPECT_EQ(disk.log->synced_end().offset, 2);
}

TEST(SyncCoverage, ManyLogsAreSyncedInParallelAndFailOneByOne) {
  constexpr int kLogs = 40;
  Disk disk;
  disk.append_to_others(kLogs);
  disk.run_syncs();
  disk.append_to_others(kLogs);
  disk.most_in_flight = 0;
  EXPECT_EQ(std::ssize(disk.run_syncs("data/many-7/00000000000000000000.log")), kLogs);
  EXPECT_EQ(disk.most_in_flight, 12U);
  for (size_t i = 0; i < disk.others.size(); ++i) {
    EXPECT_EQ(disk.others[i]->observer.failures, i == 7 ? 1 : 0) << i;
    EXPECT_EQ(disk.others[i]->log->synced_end().offset, i == 7 ? 1 : 2) << i;
  }
}

TEST(SyncCoverage, AFailedSyncOfTheLogDirectoryFailsLaterNewLogsOnly) {
  Disk disk;
  disk.append({});
  disk.settle();
  disk.append_to_others(1);
  disk.run_syncs("data");
  disk.append_to_others(2);
  disk.run_syncs();
  EXPECT_EQ(disk.others[1]->observer.failures, 1);
  disk.append({});
  disk.settle();
  EXPECT_EQ(disk.log->synced_end().offset, 2);
}

TEST(SyncCoverage, AWaiterIsNotToldThatAFailedDirectoryIsDurable) {
  Disk disk;
  SyncQueue& syncs = *disk.storage->syncs;
  auto want = [&](Waiter& waiter) {
    syncs.want(*syncs.directory(disk.dir / "data").value(),
               {{.path = disk.partition("missing")}, {.path = disk.dir / "data/t-0", .is_directory = true}}, waiter);
    syncs.start();
  };
  {
    Waiter destroyed;
    want(destroyed);
  }
  for (auto [failing, result] : {std::pair{"", 0}, {"data/t-0", -EIO}, {"", -EIO}}) {
    Waiter waiter;
    want(waiter);
    EXPECT_TRUE(waiter.results.empty());
    EXPECT_EQ(disk.run_syncs(failing), Paths{"data/t-0"});
    EXPECT_EQ(waiter.results, std::vector<int32_t>{result});
  }
}

TEST(SyncCoverage, ALogWhoseDirectoryWasRemovedAcknowledgesNothing) {
  Disk disk;
  disk.append({});
  disk.turn();
  std::filesystem::remove_all(disk.dir / "data/t-0");
  disk.settle();
  EXPECT_EQ(disk.observer.last_error.code, ENOENT);
  EXPECT_EQ(disk.log->synced_end().offset, 0);
}

TEST(SyncCoverage, AShutdownSyncsOnlyWhatHasChanged) {
  Disk disk;
  disk.append({});
  disk.settle();
  disk.restart();
  EXPECT_EQ(disk.take_bulk_synced(),
            (Paths{"data/t-0", "data/t-0/00000000000000000000.index", "data/t-0/00000000000000000000.timeindex",
                   "data/t-0/00000000000000000001.snapshot"}));
  ASSERT_TRUE(disk.log_dir->settle());
  disk.read_bytes(0, 1000);
  disk.restart();
  EXPECT_EQ(disk.take_bulk_synced(), Paths{});
}

TEST(SyncCoverage, AShutdownDuringTheSyncOfARollCoversItsFiles) {
  Disk disk;
  disk.append_and_roll();
  disk.turn();
  disk.stop();
  EXPECT_TRUE(disk.take_bulk_synced().contains("data/t-0/00000000000000000000.timeindex"));
}

TEST(SyncCoverage, RecoverySyncsTheRecordsAndLeavesTheActiveIndexesToTheShutdown) {
  Disk disk;
  disk.append({});
  disk.settle();
  disk.lose_power();
  disk.start();
  ASSERT_TRUE(disk.log_dir->settle());
  EXPECT_EQ(disk.take_bulk_synced(),
            (Paths{"data/t-0", "data/t-0/00000000000000000000.log", "data/t-0/partition.metadata"}));
  disk.stop();
  Paths at_shutdown = disk.take_bulk_synced();
  EXPECT_TRUE(at_shutdown.contains("data/t-0/00000000000000000000.timeindex"));
  EXPECT_TRUE(at_shutdown.contains("data/t-0/leader-epoch-checkpoint"));
}

TEST(SyncCoverage, AnIndexRebuiltAfterACleanShutdownIsSynced) {
  Disk disk;
  disk.append_and_roll();
  disk.settle();
  disk.stop();
  disk.take_bulk_synced();
  std::filesystem::remove(disk.partition("00000000000000000000.timeindex"));
  disk.start();
  ASSERT_TRUE(disk.log_dir->settle());
  EXPECT_TRUE(disk.take_bulk_synced().contains("data/t-0/00000000000000000000.timeindex"));
}

TEST(SyncCoverage, AShutdownRenamesTheSnapshotOnlyIfItHasNoProducer) {
  for (const bool idempotent : {false, true}) {
    Disk disk;
    disk.append({});
    disk.restart();
    disk.append(idempotent ? test::BatchSpec{.producer_id = 7, .producer_epoch = 0, .sequence = 0} : test::BatchSpec{});
    disk.restart();
    const std::string snapshot = disk.partition("00000000000000000002.snapshot");
    EXPECT_EQ(std::ranges::count(disk.io.fs.written, snapshot), idempotent ? 1 : 0);
    EXPECT_TRUE(std::filesystem::exists(snapshot));
    EXPECT_TRUE(disk.io.fs.bulk_synced.contains(snapshot));
    EXPECT_FALSE(std::filesystem::exists(disk.partition("00000000000000000001.snapshot")));
    EXPECT_EQ(disk.log->producers().count(), idempotent ? 1U : 0U);
  }
}

}  // namespace
}  // namespace pelton::storage::sync_coverage_test
