// Tests a log that starts before its oldest segment, with a crash after every change to the simulated disk.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/dir/log_dir.h"
#include "storage/format/own_files.h"
#include "storage/format/tier_marker.h"
#include "storage/log/core/log_findings.h"
#include "storage/log/core/log_reader.h"
#include "storage/log/core/log_tiering.h"
#include "storage/log/files/remote_join.h"
#include "storage/log/files/remote_prefix.h"
#include "storage/log/recovery/loaded_log.h"
#include "storage/log/tiering/segment_upload.h"
#include "tests/sim/world/sim_io.h"
#include "tests/unit/storage/compaction/keyed_log.h"

namespace pelton::sim::tiered_log_test {
namespace {

namespace keyed = storage::test;

constexpr int64_t kTransactionStart = 4;
constexpr int64_t kAbortMarker = 10;
constexpr int64_t kEnd = 14;
constexpr const char* kStarts = "/data/log-start-offset-checkpoint";
constexpr const char* kEpochs = "/data/t-0/leader-epoch-checkpoint";

int32_t epoch_at(int64_t offset) { return static_cast<int32_t>(offset / 4); }
std::string path_of(int64_t base, const char* suffix) {
  return "/data/t-0/" + storage::segment_file_name(base, suffix);
}

// A segment holds three offsets, and a leader epoch four.
struct Replica {
  explicit Replica(uint64_t seed = 1, int64_t end = kEnd) : world(seed) {
    config.segment_ms = 1;
    config.index_interval_bytes = 100;
    config.retention_ms = -1;
    config.local_retention_bytes = 1;
    config.replicated = true;
    set_tiered(true);
    start();
    append_up_to(end);
  }
  ~Replica() { crash(CrashKind::kProcessKill); }

  void set_tiered(bool tiered) {
    config.remote_system = config.remote_topic = config.remote_storage = tiered;
    if (log) log->set_config(config);
  }

  void start(bool inherited = false) {
    io.wait_in_poll(false);
    loop = std::make_unique<Loop>(io);
    shard = std::make_unique<storage::ShardStorage>(*loop, 100);
    directory = storage::LogDir::open(io, {.path = "/data"}).value();
    directory->inherited = inherited;
    if (directory->partitions().empty()) {
      log = directory->create_log(*shard, observer, {"t", 0}, Uuid{{1}}, config).value();
      return;
    }
    auto loaded = directory->load_log(*shard, observer, {"t", 0}, config);
    EXPECT_TRUE(loaded) << loaded.error().text;
    log = std::move(loaded.value());
    EXPECT_TRUE(directory->settle());
    directory->all_loaded();
  }

  void crash(CrashKind kind = CrashKind::kPowerLoss) {
    disk.lose_power_after(0);
    io.wait_in_poll(true);
    log.reset();
    shard.reset();
    directory.reset();
    loop.reset();
    disk.crash(kind);
  }

  void run_until(const std::function<bool()>& done) {
    for (int turn = 0; !disk.lost_power() && !done(); ++turn) {
      ASSERT_LT(turn, 100'000);
      loop->run_turn(false);
      if (!world.fire_due()) world.advance_to(std::min(world.next_event_ns(), world.now_ns() + kMilli));
    }
  }

  void append_up_to(int64_t end) {
    for (int64_t offset = log->next_offset(); offset < end; ++offset) {
      const int64_t time = first_ms + (offset / 3 * 10);
      const auto options = offset == kTransactionStart ? keyed::in_transaction(7, 0) : proto::BatchOptions();
      std::vector<uint8_t> batch = offset == kAbortMarker ? keyed::marker_batch(7, proto::ControlType::kAbort, time)
                                                          : keyed::keyed_batch("key", "value", time, options);
      proto::set_base_offset(batch, offset);
      proto::set_partition_leader_epoch(batch, epoch_at(offset));
      EXPECT_EQ(log->append_replicated(batch, epoch_at(offset), time).error, proto::ErrorCode::kNone);
      run_until([&] { return log->recovery_point() > offset; });
    }
  }

  void retain(int64_t remote_end) {
    log->tiering().on_found_in_store(remote_end);
    run_until([&] { return log->apply_retention(first_ms + 1000, log->next_offset()) == 0; });
  }

  void finish_truncation() {
    run_until([&] { return !log->truncating(); });
  }

  Result<storage::SegmentUpload> upload(int64_t offset) {
    std::optional<Result<storage::SegmentUpload>> result;
    log->tiering().prepare_upload(log->tiering().closed_segment(offset).value(),
                                  [&](auto prepared) { result = std::move(prepared); });
    run_until([&] { return result.has_value(); });
    return result.value();
  }

  std::string contents(const std::string& path) { return read_file(disk, path, 1 << 20).value_or(""); }

  // The log starts at 0, knows all epochs and the transaction, and has every batch from its local start on.
  void expect_whole() const {
    const int64_t end = log->next_offset();
    EXPECT_EQ(log->log_start_offset(), 0);
    EXPECT_FALSE(log->findings().gap_from(0));
    for (int64_t offset = 0; offset < end; ++offset) {
      EXPECT_EQ(log->epoch_of(offset), epoch_at(offset));
      const auto slice = log->read(offset, 1, log->written_end(), true);
      EXPECT_EQ(slice ? slice->first_batch_offset : -1, offset < log->local_log_start_offset() ? -1 : offset);
      EXPECT_TRUE(slice || slice.error() != proto::ErrorCode::kOffsetOutOfRange);
    }
    const bool open = end > kTransactionStart && end <= kAbortMarker;
    EXPECT_EQ(log->reader().first_unstable(end).value_or(storage::LogPosition{-1}).offset,
              open ? kTransactionStart : -1);
    EXPECT_EQ(log->aborted_transactions(0, kTransactionStart + 1).value().size(), end > kAbortMarker ? 1U : 0U);
  }

  World world;
  SimDisk disk{world};
  SimNetwork network{world};
  SimIo io{world, disk, network, {}};
  int64_t first_ms = world.wall_ms();
  storage::LogConfig config;
  storage::LoadObserver observer;
  std::unique_ptr<Loop> loop;
  std::unique_ptr<storage::ShardStorage> shard;
  std::unique_ptr<storage::LogDir> directory;
  std::unique_ptr<storage::Log> log;
};

struct Scenario {
  int64_t end = kEnd;
  int64_t local_start = 0;
  std::function<void(Replica&)> act;
  int64_t min_end = 0;  // No crash may leave a shorter log.
  storage::OffsetRange result;
};

// The replica restarts without tiering in its configuration, as with a stale catalog.
void crash_at_every_change(const Scenario& scenario) {
  uint64_t changes = 0;
  for (bool interrupted = true; interrupted && !testing::Test::HasFailure(); ++changes) {
    for (uint64_t draw = 0; draw < 3; ++draw) {
      SCOPED_TRACE(testing::Message() << "after " << changes << " changes, draw " << draw);
      Replica replica((changes * 100) + draw, scenario.end);
      replica.retain(scenario.local_start);
      replica.disk.lose_power_after(changes);
      scenario.act(replica);
      interrupted = replica.disk.lost_power();
      if (!interrupted) replica.expect_whole();
      replica.crash(draw == 0 ? CrashKind::kProcessKill : CrashKind::kPowerLoss);
      replica.set_tiered(false);
      replica.start();
      const storage::OffsetRange local{replica.log->local_log_start_offset(), replica.log->next_offset()};
      EXPECT_GE(local.end, scenario.min_end);
      EXPECT_TRUE(interrupted || local == scenario.result) << local.begin << " to " << local.end;
      replica.expect_whole();
      replica.append_up_to(kEnd);
      replica.expect_whole();
    }
  }
  EXPECT_GT(changes, 10U);
}

TEST(TieredLog, LocalRetentionKeepsTheStartAndLeavesNoHole) {
  crash_at_every_change({.act = [](Replica& replica) { replica.retain(11); }, .min_end = kEnd, .result = {9, kEnd}});
}

TEST(TieredLog, ATruncationKeepsTheRemotePrefixUnlessItCutsIntoIt) {
  for (const int64_t offset : {10, 9, 8}) {
    const auto cut = [&](Replica& replica) {
      replica.log->truncate(offset);
      replica.finish_truncation();
    };
    const auto result = offset < 9 ? storage::OffsetRange{0, 0} : storage::OffsetRange{9, offset};
    crash_at_every_change({.local_start = 9, .act = cut, .min_end = result.end, .result = result});
  }
}

TEST(TieredLog, ARebuildInstallsAllOfThePrefixOrNothing) {
  const auto indexes = Replica().upload(6).value().indexes;
  EXPECT_FALSE(storage::parse_remote_prefix(0, 9, indexes[3], indexes[3]));
  const auto rebuild = [&](Replica& replica) {
    replica.log->restart_after(storage::parse_remote_prefix(0, 9, indexes[3], indexes[2]).value());
    replica.finish_truncation();
  };
  crash_at_every_change({.end = 2, .act = rebuild, .result = {9, 9}});
  crash_at_every_change({.end = 8, .local_start = 6, .act = rebuild, .result = {9, 9}});
}

// Another replica has uploaded the records below offset 8, which is in the middle of a local segment.
TEST(TieredLog, AJoinKeepsTheRemoteRecordsAndAllLaterOnes) {
  Replica leader(1, 8);
  leader.config.local_retention_ms = 1;
  leader.set_tiered(true);
  leader.retain(6);
  leader.run_until([&] { return leader.log->tiering().closed_segment(6).has_value(); });
  const storage::SegmentUpload copy = leader.upload(6).value();
  const auto prefix = storage::parse_remote_prefix(0, 8, copy.indexes[3], copy.indexes[2]);
  uint64_t changes = 0;
  for (bool interrupted = true; interrupted && !HasFailure(); ++changes) {
    SCOPED_TRACE(changes);
    Replica replica(changes);
    replica.crash();
    EXPECT_TRUE(write_file_atomically(replica.disk, path_of(3, ".log"), "damage"));
    EXPECT_TRUE(storage::request_remote_prefix(replica.disk, "/data/t-0"));
    replica.disk.lose_power_after(changes);
    std::ignore = storage::join_remote_prefix(replica.disk, "/data/t-0", prefix, {.replicated = true});
    interrupted = replica.disk.lost_power();
    replica.crash();
    EXPECT_TRUE(storage::write_prefix_reply(replica.disk, "/data/t-0", prefix));
    replica.start();
    EXPECT_EQ(replica.log->local_log_start_offset(), 8);
    EXPECT_EQ(replica.log->next_offset(), kEnd);
    replica.expect_whole();
    EXPECT_FALSE(replica.disk.exists(std::string("/data/t-0/") + storage::kPrefixRequest));
  }
  EXPECT_GT(changes, 10U);
}

TEST(TieredLog, AnyOneFileMayBeLostOrDamaged) {
  for (const char* path : {kStarts, kEpochs, "/data/t-0/pelton-tiered", "/data/t-0/pelton-tiered.guard.tmp"}) {
    for (const bool damaged : {false, true}) {
      SCOPED_TRACE(path);
      Replica replica;
      replica.retain(9);
      replica.crash();
      std::ignore = damaged ? write_file_atomically(replica.disk, path, "7") : replica.disk.unlink(path);
      replica.start();
      replica.expect_whole();
      // The load has made the marker complete again.
      replica.crash();
      EXPECT_TRUE(replica.disk.unlink(kEpochs));
      replica.set_tiered(false);
      replica.start();
      replica.expect_whole();
    }
  }
}

TEST(TieredLog, LocalRetentionSecuresTheSnapshotAtTheNewStart) {
  for (const bool missing : {false, true}) {
    const auto retain = [&](Replica& replica) {
      for (const int64_t base : {6, 9}) {
        const std::string path = path_of(base, ".snapshot");
        std::ignore = missing ? replica.disk.unlink(path) : write_file_atomically(replica.disk, path, "");
      }
      replica.retain(9);
    };
    crash_at_every_change({.end = 11, .act = retain, .min_end = 11, .result = {9, 11}});
  }
}

TEST(TieredLog, ARecoveryRefusesADamagedSnapshotAtTheLocalStart) {
  Replica replica(1, 11);
  replica.retain(9);
  replica.log.reset();
  EXPECT_TRUE(write_file_atomically(replica.disk, path_of(9, ".snapshot"), ""));
  replica.directory.reset();
  replica.directory = storage::LogDir::open(replica.io, {.path = "/data"}).value();
  const auto loaded = replica.directory->load_log(*replica.shard, replica.observer, {"t", 0}, replica.config);
  ASSERT_FALSE(loaded);
  EXPECT_TRUE(loaded.error().text.contains("may appear committed")) << loaded.error().text;
}

TEST(TieredLog, ALostOldestSegmentIsAGapUnlessItIsRemote) {
  for (const int64_t oldest : {0, 6}) {
    for (const bool deleted_by_kafka : {false, true}) {
      Replica replica;
      replica.retain(oldest);
      replica.directory->note_checkpoints({{.id = {"t", 0}, .recovery_point = kEnd}});
      EXPECT_TRUE(replica.directory->save_checkpoints());
      replica.crash(CrashKind::kProcessKill);
      EXPECT_TRUE(replica.disk.unlink(path_of(oldest, ".log")));
      replica.config.local_retention_bytes = -1;
      replica.start(deleted_by_kafka);
      if (!deleted_by_kafka) {
        replica.retain(oldest);
        EXPECT_EQ(replica.log->findings().gap_from(0), (storage::OffsetRange{oldest, oldest + 3}));
        EXPECT_FALSE(replica.upload(oldest));
        replica.retain(oldest + 3);
      }
      replica.expect_whole();
    }
  }
}

TEST(TieredLog, AStartThatAnOlderReleaseRaisedIsRestored) {
  Replica replica;
  replica.retain(9);
  for (const bool older_release : {true, false}) {
    replica.crash();
    EXPECT_TRUE(write_file_atomically(replica.disk, kStarts, "0\n1\nt 0 9\n"));
    EXPECT_TRUE(write_file_atomically(replica.disk, kEpochs, "0\n2\n2 9\n3 12\n"));
    EXPECT_TRUE(!older_release || replica.disk.unlink(std::string("/data/t-0/") + storage::kTierGuard));
    replica.start();
    replica.crash();
    replica.start();
    if (older_release) replica.expect_whole();
  }
  EXPECT_EQ(replica.log->log_start_offset(), 9);
}

TEST(TieredLog, OrdinaryRetentionWaitsUntilThePrefixIsGivenUp) {
  Replica replica;
  replica.retain(6);
  replica.config.retention_bytes = 1;
  replica.set_tiered(false);
  replica.retain(kEnd);
  EXPECT_EQ(replica.log->local_log_start_offset(), 6);
  replica.expect_whole();
  replica.log->set_log_start_offset(6);
  replica.retain(-1);
  EXPECT_EQ(replica.log->log_start_offset(), 12);
  // The deleted records were never uploaded, so they must not become a remote prefix.
  replica.set_tiered(true);
  replica.run_until([&] { return replica.shard->files->work().idle(); });
  replica.crash();
  EXPECT_TRUE(replica.disk.unlink(kEpochs));
  replica.start();
  EXPECT_EQ(replica.log->log_start_offset(), 12);
}

TEST(TieredLog, AnExpiredActiveSegmentRollsAndWaitsForItsUpload) {
  Replica replica;
  replica.config.local_retention_ms = 1;
  replica.set_tiered(true);
  replica.retain(-1);
  EXPECT_EQ(replica.log->local_log_start_offset(), 0);
  replica.retain(12);
  replica.run_until([&] { return replica.log->tiering().closed_segment(12).has_value(); });
  replica.retain(12);
  EXPECT_EQ(replica.log->local_log_start_offset(), 12);
  replica.retain(kEnd);
  EXPECT_EQ(replica.log->local_log_start_offset(), kEnd);
}

TEST(TieredLog, AnUploadNeedsOnlyIntactBatches) {
  const std::vector<const char*> suffixes{".index", ".timeindex", ".snapshot", "", ".txnindex"};
  Replica original;
  Replica bare;
  const auto path = [&](int64_t base, size_t index) { return path_of(index == 2 ? base + 3 : base, suffixes[index]); };
  for (const int64_t base : {0, 3, 6, 9}) {
    for (const size_t index : {0, 1, 2, 4}) std::ignore = bare.disk.unlink(path(base, index));
  }
  for (const int64_t base : {6, 9, 0, 3}) {
    const storage::SegmentUpload upload = bare.upload(base).value();
    EXPECT_EQ(upload.epochs.front(), (storage::LeaderEpochEntry{epoch_at(base), base}));
    EXPECT_EQ(upload.indexes, original.upload(base).value().indexes);
    for (const size_t index : {0, 1, 2, 4}) {
      EXPECT_EQ(as_text(upload.indexes[index]), original.contents(path(base, index))) << path(base, index);
    }
  }
  std::string damaged = bare.contents(path_of(3, ".log"));
  ++damaged.back();
  EXPECT_TRUE(write_file_atomically(bare.disk, path_of(3, ".log"), damaged));
  const auto refused = bare.upload(3);
  EXPECT_TRUE(!refused && refused.error().code == EBADMSG);
}

}  // namespace
}  // namespace pelton::sim::tiered_log_test
