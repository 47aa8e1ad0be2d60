// Counts the syncs of many logs on one simulated disk, and checks what survives when shared syncs fail or are cut off.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/dir/log_dir.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/group_writeback.h"
#include "storage/log/write/sync_queue.h"
#include "tests/sim/world/sim_io.h"
#include "tests/unit/storage/compaction/keyed_log.h"

namespace pelton::sim::shared_sync_test {
namespace {

constexpr int kMany = 200;
constexpr uint64_t kFewSyncs = kMany / 4;
constexpr const char* kSegment = "/data/t-7/00000000000000000000.log";

struct Logs final : storage::LogObserver {
  explicit Logs(int partitions, const SimDisk::Sharing& sharing = {.min_paths = 4}, uint64_t seed = 1,
                double cached = 0)
      : world(seed), io(world, disk, network, {.cached = cached}) {
    disk.sharing = sharing;
    disk.faults.loses_page_cache = seed % 2 == 1;
    config.replicated = true;
    start();
    for (int i = 0; i < partitions; ++i) {
      all.push_back(directory->create_log(*shard, *this, {"t", i}, topic_id, config).value());
    }
  }
  ~Logs() override { end_process(); }
  Logs(const Logs&) = delete;
  Logs& operator=(const Logs&) = delete;

  void on_written() override {}
  void on_synced() override {}
  void on_suspended(SysError /*error*/) override {}
  void on_log_failed(SysError /*error*/) override {}

  void start() {
    io.wait_in_poll(false);
    loop = std::make_unique<Loop>(io);
    shard = std::make_unique<storage::ShardStorage>(*loop, 1000);
    shard->syncs->use_journals({.max_bytes = uint64_t{1} << 20});
    directory = storage::LogDir::open(io, {.path = "/data"}).value();
  }

  void end_process() {
    disk.lose_power_after(0);
    io.wait_in_poll(true);
    shard->syncs->abandon_journals();
    all.clear();
    shard.reset();
    directory.reset();
    loop.reset();
  }

  template <class Done>
  void run_until(Done done) {
    for (int turn = 0; !done() && !disk.lost_power(); ++turn) {
      ASSERT_LT(turn, 100'000);
      loop->run_turn(false);
      if (!world.fire_due()) world.advance_to(std::min(world.next_event_ns(), world.now_ns() + kMilli));
    }
  }

  void settle() {
    const auto is_settled = [](const auto& log) {
      return !log || log->failed() || (!log->truncating() && log->durable_end().offset == log->next_offset());
    };
    run_until([&] { return shard->syncs->idle() && std::ranges::all_of(all, is_settled); });
  }

  void append() {
    for (auto& log : all) {
      batches.push_back(storage::test::keyed_batch("key", "value", world.wall_ms()));
      log->append(batches.back(), 0, storage::AppendOrigin::kClient, world.wall_ms());
    }
    settle();
  }

  // Appends as a page-cache topic does, and syncs all logs as a stop does.
  void append_and_sync() {
    std::vector<storage::Log*> logs;
    config.flush_messages = storage::kFlushNever;
    for (auto& log : all) {
      if (log->failed()) continue;
      logs.push_back(log.get());
      log->set_config(config);
      batches.push_back(storage::test::keyed_batch("key", "value", world.wall_ms()));
      log->append(batches.back(), 0, storage::AppendOrigin::kClient, world.wall_ms());
    }
    run_until([&] { return !shard->appends->has_jobs(); });
    storage::Log::request_syncs(logs);
    settle();
  }

  void checkpoint_journal() {
    shard->syncs->close_journals();
    settle();
  }

  // Every log gets two records, which its durable mark and the checkpoints then promise.
  void fill() {
    append();
    append();
    checkpoint_journal();
    std::vector<storage::PartitionCheckpoint> entries(all.size());
    for (size_t i = 0; i < all.size(); ++i) entries[i] = {{"t", static_cast<int32_t>(i)}, 2, 0, 2, topic_id};
    directory->note_checkpoints(entries);
    EXPECT_TRUE(directory->sync_checkpoints());
    EXPECT_TRUE(sync_path(disk, {shard->syncs->directory("/data").value()->marks->path()}));
  }

  void start_truncations() {
    for (auto& log : all) log->truncate(1, storage::KeepCut::kUnconfirmed);
  }

  // Cuts the power, and requires every record that was reported as durable. Returns the sum of the logs' ends.
  int64_t recover() {
    std::vector<int64_t> promised(all.size());
    std::ranges::transform(all, promised.begin(), [](const auto& log) -> int64_t {
      if (!log) return 0;
      return log->truncations() > 0 ? 1 : log->durable_end().offset;
    });
    end_process();
    disk.crash(CrashKind::kPowerLoss);
    storage::JournalReplay::Context context;
    context.topic_exists = [](Uuid) { return true; };
    EXPECT_TRUE(storage::JournalReplay().replay(disk, "/data", context));
    start();
    int64_t records = 0;
    for (size_t i = 0; i < promised.size(); ++i) {
      if (promised[i] == 0) continue;
      const auto log = directory->load_log(*shard, *this, {"t", static_cast<int32_t>(i)}, config);
      EXPECT_TRUE(log) << log.error().text;
      if (!log) continue;
      EXPECT_EQ((*log)->topic_id(), topic_id);
      EXPECT_GE((*log)->next_offset(), promised[i]) << "partition " << i;
      records += (*log)->next_offset();
    }
    return records;
  }

  [[nodiscard]] uint64_t shared_syncs() const { return world.tally()[Fault::kSharedSync]; }
  [[nodiscard]] uint64_t syncs() const { return disk.single_syncs() + shared_syncs(); }
  [[nodiscard]] int64_t failed() const { return std::ranges::count_if(all, &storage::Log::failed); }

  World world;
  SimDisk disk{world};
  SimNetwork network{world};
  // Unless they are cached, the journal cannot read the first batches back when its file exists, so they are synced.
  SimIo io;
  storage::LogConfig config;
  Uuid topic_id{{1}};
  std::deque<std::vector<uint8_t>> batches;
  std::unique_ptr<Loop> loop;
  std::unique_ptr<storage::ShardStorage> shard;
  std::unique_ptr<storage::LogDir> directory;
  std::vector<std::unique_ptr<storage::Log>> all;
};

TEST(SharedSyncs, NewLogsShareTheirFirstSync) {
  Logs logs(kMany, {.min_paths = 32});
  logs.append_and_sync();
  EXPECT_LT(logs.syncs(), kFewSyncs);
  EXPECT_EQ(logs.recover(), kMany);
}

TEST(SharedSyncs, NewLogsThatProducersWaitForUseTheJournalInstead) {
  Logs logs(kMany, {.min_paths = 32}, /*seed=*/1, /*cached=*/1);
  logs.append();
  EXPECT_EQ(logs.shared_syncs(), 0U);
  EXPECT_LE(logs.shard->counters.syncs, 12U);
  EXPECT_EQ(logs.recover(), kMany);
}

TEST(SharedSyncs, AJournalCheckpointSyncsNoSegmentByItself) {
  constexpr size_t kGroups = 3;
  Logs logs(kGroups * storage::GroupWriteback::kMaxLogs, {.min_paths = 32});
  logs.append();
  logs.append();
  // A first batch is synced if its log is created before the journal. Every second one is left to the checkpoint.
  ASSERT_TRUE(std::ranges::all_of(logs.all, [](const auto& log) { return log->synced_end().offset < 2; }));
  const uint64_t shared_before = logs.shared_syncs();
  const uint64_t segments_before = logs.shard->counters.syncs;
  logs.checkpoint_journal();
  EXPECT_EQ(logs.shared_syncs() - shared_before, kGroups);
  EXPECT_EQ(logs.shard->counters.syncs, segments_before);
  EXPECT_EQ(logs.recover(), 2 * kGroups * storage::GroupWriteback::kMaxLogs);
}

TEST(SharedSyncs, AShutdownSyncsNoLogByItself) {
  Logs logs(kMany, {.min_paths = 32});
  logs.fill();
  const uint64_t before = logs.syncs();
  for (auto& log : logs.all) ASSERT_TRUE(log->close());
  ASSERT_TRUE(logs.directory->mark_clean_shutdown());
  EXPECT_LE(logs.syncs() - before, 5U);
  EXPECT_EQ(logs.recover(), 2 * kMany);
  EXPECT_TRUE(logs.directory->clean_start());
  EXPECT_NE(logs.disk.contents_of("/data/t-7/00000000000000000002.snapshot"), "");
}

TEST(SharedSyncs, TruncationsShareTheirSyncs) {
  Logs logs(kMany, {.min_paths = 32});
  logs.fill();
  const uint64_t before = logs.syncs();
  logs.start_truncations();
  logs.settle();
  EXPECT_LT(logs.syncs() - before, kFewSyncs);
  EXPECT_EQ(logs.recover(), kMany);
}

TEST(SharedSyncs, WhatTheyDoNotCoverIsSyncedByItself) {
  for (const SimDisk::Sharing& sharing :
       {SimDisk::Sharing{}, {.min_paths = 4, .declines = 1.0}, {.min_paths = 4, .foreign = "/data/t-7"}}) {
    for (const bool truncates : {false, true}) {
      Logs logs(10, sharing);
      logs.fill();
      if (truncates) logs.start_truncations();
      logs.settle();
      EXPECT_EQ(logs.recover(), truncates ? 10 : 20);
    }
  }
}

TEST(SharedSyncs, AFailureFailsOnlyItsLogAndEndsTheSharing) {
  Logs logs(10, {.min_paths = 4, .loses = kSegment});
  logs.append_and_sync();
  EXPECT_EQ(logs.failed(), 1);
  EXPECT_EQ(logs.all[7]->durable_end().offset, 0);
  EXPECT_TRUE(logs.all[7]->sync_has_failed());
  const uint64_t before = logs.shared_syncs();
  logs.append_and_sync();
  EXPECT_EQ(logs.shared_syncs(), before);
  EXPECT_EQ(logs.recover(), 18);
}

TEST(SharedSyncs, AFailureThatOnlyTheWritebackReportsFailsItsLog) {
  Logs logs(10, {.min_paths = 4, .drops = kSegment});
  logs.append_and_sync();
  EXPECT_EQ(logs.failed(), 1);
  EXPECT_EQ(logs.all[7]->durable_end().offset, 0);
  EXPECT_TRUE(logs.all[7]->sync_has_failed());
  EXPECT_EQ(logs.recover(), 9);
}

TEST(SharedSyncs, AFailureInACheckpointKeepsTheJournalEntries) {
  for (const auto fault : {&SimDisk::Sharing::loses, &SimDisk::Sharing::drops}) {
    Logs logs(10);
    logs.append();
    logs.append();
    logs.disk.sharing.*fault = kSegment;
    logs.checkpoint_journal();
    EXPECT_EQ(logs.failed(), 1);
    EXPECT_EQ(logs.recover(), 20);
  }
}

TEST(SharedSyncs, AFailureInATruncationFailsOnlyItsLog) {
  for (const auto fault : {&SimDisk::Sharing::loses, &SimDisk::Sharing::drops}) {
    Logs logs(10, {.min_paths = 1});
    logs.fill();
    logs.disk.sharing.*fault = kSegment;
    logs.start_truncations();
    logs.settle();
    EXPECT_TRUE(logs.all[7]->failed());
    EXPECT_EQ(logs.failed(), 1);
    EXPECT_LE(logs.recover(), 11);
  }
}

TEST(SharedSyncs, AFailureInAShutdownLeavesNoMarker) {
  Logs logs(10, {.min_paths = 4, .loses = "/data/t-7/00000000000000000002.snapshot"});
  logs.fill();
  for (auto& log : logs.all) ASSERT_TRUE(log->close());
  EXPECT_FALSE(logs.directory->mark_clean_shutdown());
  EXPECT_FALSE(logs.disk.exists("/data/.kafka_cleanshutdown"));
}

TEST(SharedSyncs, ALogMayBeDestroyedInABatch) {
  Logs logs(10);
  logs.append();
  logs.append();
  logs.shard->syncs->close_journals();
  logs.run_until([&] { return logs.all[7]->syncing(); });
  logs.all[7].reset();
  logs.settle();
  EXPECT_EQ(logs.recover(), 18);
}

TEST(SharedSyncs, ALogMayBeDestroyedOrClosedAtTheBarrier) {
  Logs logs(10);
  logs.fill();
  const uint64_t before = logs.shared_syncs();
  logs.start_truncations();
  logs.run_until([&] { return logs.shared_syncs() > before; });
  logs.all[7].reset();
  EXPECT_TRUE(logs.all[3]->close());
  logs.settle();
  EXPECT_EQ(logs.recover(), 9);
}

TEST(SharedSyncs, APowerLossAfterAnyChangeLosesNothingDurable) {
  for (const bool truncates : {false, true}) {
    bool interrupted = true;
    for (uint64_t changes = 0; interrupted && !HasFailure(); ++changes) {
      SCOPED_TRACE(testing::Message() << "after " << changes << " changes");
      Logs logs(5, {.min_paths = 2}, changes);
      if (truncates) logs.fill();
      logs.disk.lose_power_after(changes);
      if (truncates) logs.start_truncations();
      for (int i = 0; i < 2 && !truncates; ++i) logs.append();
      logs.checkpoint_journal();
      interrupted = logs.disk.lost_power();
      EXPECT_TRUE(interrupted || logs.shared_syncs() > (truncates ? 1 : 0));
      logs.recover();
    }
  }
}

TEST(SharedSyncs, TheShardSleepsWhileTwoJournalsWaitForTheirCheckpoints) {
  Logs logs(1);
  const auto second = storage::LogDir::open(logs.io, {.path = "/more"}).value();
  logs.all.push_back(second->create_log(*logs.shard, logs, {"u", 0}, logs.topic_id, logs.config).value());
  for (int i = 0; i < 3; ++i) logs.append();
  logs.disk.faults.syncs_hang_until_ns = logs.world.now_ns() + kSecond;
  logs.shard->syncs->close_journals();
  for (int turn = 0; turn < 10; ++turn) logs.loop->run_turn(false);
  EXPECT_FALSE(logs.shard->syncs->idle());
  EXPECT_FALSE(logs.loop->run_turn(false));
  logs.settle();
  logs.all.pop_back();
}

}  // namespace
}  // namespace pelton::sim::shared_sync_test
