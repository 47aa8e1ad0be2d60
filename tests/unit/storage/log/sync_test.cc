// What counts as synced, and when.
#include <gtest/gtest.h>

#include "storage/file/disk_scheduler.h"
#include "storage/log/core/shard_storage.h"
#include "storage/log/write/sync_queue.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::sync_test {
namespace {

using test::Harness;
using test::Observer;

// Syncs end when the test says so. The names of the log are on disk.
struct ManualHarness : Harness {
  explicit ManualHarness(LogConfig config_ = {}) : Harness(config_) {
    log->request_sync();
    settle();
    observer.synced = 0;
    storage->counters = {};
    io.auto_complete = false;
  }
  ~ManualHarness() {
    io.auto_complete = true;
    settle();
  }
  // Ends the syncs of a roll: those of the files, and then that of the partition directory.
  void end_roll_syncs() {
    for (bool directory = false; !directory; turn()) {
      ASSERT_EQ(io.started.size(), 1u);
      directory = io.started[0].directory;
      io.end(0);
    }
  }
};

TEST(Sync, CoversOnlyWhatWasWrittenWhenItStarted) {
  ManualHarness h;
  h.append({});
  h.turn();
  ASSERT_EQ(h.io.started.size(), 1u);
  EXPECT_FALSE(h.io.started[0].directory);
  h.append({});
  h.turn();
  EXPECT_EQ(h.io.started.size(), 1u) << "one in flight for a file";
  EXPECT_EQ(h.log->synced_end().offset, 0);
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.log->synced_end().offset, 1);
  EXPECT_EQ(h.observer.synced, 1);
  ASSERT_EQ(h.io.started.size(), 1u) << "the next one begins by itself";
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.log->synced_end().offset, 2);
  EXPECT_TRUE(h.io.started.empty());
}

TEST(Sync, AFailureIsFinal) {
  ManualHarness h;
  h.append({});
  h.turn();
  h.append({});
  h.turn();
  h.io.end(-EIO);
  h.turn();
  EXPECT_EQ(h.observer.failures, 1);
  EXPECT_EQ(h.observer.last_error.code, EIO);
  EXPECT_EQ(h.log->synced_end().offset, 0);
  EXPECT_TRUE(h.io.started.empty()) << "never retried";
  EXPECT_EQ(h.append({}).error, proto::ErrorCode::kKafkaStorageError);
}

TEST(Sync, ARollWaitsForOldSegmentAndNewName) {
  LogConfig config;
  config.segment_bytes = 400;
  ManualHarness h(config);
  h.append({.value_bytes = 150});
  h.turn();
  h.append({.value_bytes = 150});
  h.turn();
  // The first sync covers the first batch only.
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.log->synced_end().offset, 1);
  h.end_roll_syncs();
  EXPECT_EQ(h.log->synced_end().offset, 2);
  h.append({.value_bytes = 20});
  h.turn();
  ASSERT_EQ(h.io.started.size(), 1u);
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.log->synced_end().offset, 3) << "the name is on disk now";
}

TEST(Sync, UnsyncedTopicsSyncAtTheRollOnly) {
  LogConfig config;
  config.segment_bytes = 300;
  config.flush_messages = kFlushNever;
  ManualHarness h(config);
  h.append({.value_bytes = 150});
  h.turn();
  EXPECT_TRUE(h.io.started.empty());
  h.append({.value_bytes = 150});
  h.turn();
  h.end_roll_syncs();
  EXPECT_EQ(h.log->synced_end().offset, 1) << "the segment that was rolled";
  EXPECT_TRUE(h.io.started.empty());
  h.log->request_sync();
  ASSERT_EQ(h.io.started.size(), 1u);
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.log->synced_end().offset, 2);
}

TEST(Sync, AfterSoManyRecordsOrSoLong) {
  LogConfig config;
  config.flush_messages = 5;
  config.flush_ms = 1000;
  ManualHarness h(config);
  h.append({.records = 4});
  h.turn();
  EXPECT_TRUE(h.io.started.empty());
  h.append({.records = 1});
  h.turn();
  ASSERT_EQ(h.io.started.size(), 1u);
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.log->synced_end().offset, 5);
  h.append({.records = 1});
  h.turn();
  EXPECT_TRUE(h.io.started.empty());
  h.io.time_ns += 1'100'000'000;
  h.turn();
  ASSERT_EQ(h.io.started.size(), 1u) << "flush.ms";
}

TEST(Sync, MetadataChangesStartNoEarlyWriteBack) {
  Harness h;
  LogConfig config;
  config.flush_messages = 1;
  for (std::string topic : {"__cluster_metadata", "synced"}) {
    Observer observer;
    auto log = h.log_dir->create_log(*h.storage, observer, {topic, 0}, h.topic_id, config);
    ASSERT_TRUE(log.has_value());
    for (int change = 0; change < 3; ++change) {
      h.io.time_ns += 100'000'000;
      h.batches.push_back(test::make_batch({}));
      (*log)->append(h.batches.back(), 0, AppendOrigin::kClient, 0);
      h.settle();
    }
    EXPECT_EQ(h.log_dir->scheduler->pacing(h.io.time_ns), topic == "synced");
  }
}

TEST(Sync, ANewConfigurationCountsForWhatLiesUnsynced) {
  LogConfig config;
  config.flush_messages = kFlushNever;
  ManualHarness h(config);
  h.append({.records = 4});
  h.turn();
  EXPECT_TRUE(h.io.started.empty());
  config.flush_ms = 1000;
  h.log->set_config(config);
  h.turn();
  EXPECT_TRUE(h.io.started.empty());
  config.flush_ms = 500;
  h.log->set_config(config);
  h.turn();
  h.io.time_ns += 600'000'000;
  h.turn();
  ASSERT_EQ(h.io.started.size(), 1u) << "the shorter time";
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.log->synced_end().offset, 4);
  h.append({.records = 1});
  h.turn();
  config.flush_messages = 1;
  h.log->set_config(config);
  h.turn();
  ASSERT_EQ(h.io.started.size(), 1u) << "every record is synced from now on";
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.log->synced_end().offset, 5);
}

TEST(Sync, ALogMayGoWhileItsSyncIsInFlight) {
  ManualHarness h;
  h.append({});
  h.turn();
  ASSERT_EQ(h.io.started.size(), 1u);
  h.log.reset();
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.observer.synced, 0);
}

TEST(Sync, CloseLeavesTheFileToASyncInFlight) {
  ManualHarness h;
  h.append({});
  h.turn();
  ASSERT_EQ(h.io.started.size(), 1u);
  int open = h.io.fs.open_files;
  ASSERT_TRUE(h.log->close().has_value());
  EXPECT_EQ(h.io.fs.open_files, open);
  h.log.reset();
  EXPECT_EQ(h.io.fs.open_files, open);
  h.io.end(0);
  h.turn();
  EXPECT_EQ(h.observer.synced, 0);
}

TEST(Sync, CloseSyncsAndTellsNobody) {
  ManualHarness h;
  h.append({});
  int before = h.io.fs.syncs;
  ASSERT_TRUE(h.log->close().has_value());
  EXPECT_GT(h.io.fs.syncs, before);
  EXPECT_EQ(h.log->synced_end().offset, 1);
  EXPECT_EQ(h.append({}).error, proto::ErrorCode::kKafkaStorageError);
  EXPECT_EQ(std::filesystem::file_size(h.partition("00000000000000000000.log")),
            test::make_batch({}).size());
}

// What recovery does not look at again has to be on disk, the transaction index too.
TEST(Sync, TheRecoveryPointWaitsForARolledTransactionIndex) {
  for (int64_t flush_messages : {int64_t{1}, kFlushNever}) {
    LogConfig config;
    config.segment_bytes = 500;
    config.flush_messages = flush_messages;
    ManualHarness h(config);
    auto end_syncs = [&] {
      for (int i = 0; i < 20; ++i) {
        while (!h.io.started.empty()) h.io.end(0);
        h.turn();
      }
    };
    h.append({.value_bytes = 100, .producer_id = 5, .producer_epoch = 0, .sequence = 0, .transactional = true});
    h.append_bytes(test::make_marker(5, 0, proto::ControlType::kAbort, 1), 0, AppendOrigin::kCoordinator);
    h.turn();
    end_syncs();
    int64_t synced = flush_messages == 1 ? 2 : 0;
    EXPECT_EQ(h.log->recovery_point(), synced) << "the active segment is looked at in any case";
    h.append({.value_bytes = 300});
    h.turn();
    ASSERT_TRUE(std::filesystem::exists(h.partition("00000000000000000002.log")));
    EXPECT_EQ(h.log->recovery_point(), 0);
    ASSERT_FALSE(h.io.started.empty());
    end_syncs();
    EXPECT_GE(h.log->recovery_point(), 2);
    // The next roll holds it back no further than the segment that it closes.
    h.append({.value_bytes = 300});
    h.turn();
    EXPECT_GE(h.log->recovery_point(), 2);
  }
}

}  // namespace
}  // namespace pelton::storage::sync_test
