// The files that show what was durable survive a power loss that keeps every rename and no unsynced byte, as on XFS.
#include <gtest/gtest.h>

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/dir/log_dir.h"
#include "storage/dir/partition_repair.h"
#include "storage/format/checkpoint.h"
#include "storage/log/core/shard_storage.h"
#include "storage/log/files/remote_prefix.h"
#include "tests/sim/world/sim_io.h"
#include "tests/unit/storage/compaction/keyed_log.h"

namespace pelton::sim::evidence_crash_test {
namespace {

constexpr int64_t kRecords = 100;
constexpr const char* kSegment = "/data/t-0/00000000000000000000.log";
constexpr const char* kEpochs = "/data/t-0/leader-epoch-checkpoint";

// It begins with a broker that has stored kRecords records, stopped cleanly and started again.
class EvidenceTest : public testing::Test, public storage::LogObserver {
 protected:
  void SetUp() override {
    disk_.faults.keeps_only_names = true;
    disk_.checks_replacements = false;  // The tests check the outcome instead.
    open();
    log_ = directory_->create_log(*storage_, *this, id_, topic_id_, {}).value();
    append(kRecords);
    ASSERT_TRUE(log_->close());
    save_checkpoints();
    ASSERT_TRUE(directory_->mark_clean_shutdown());
    crash(CrashKind::kPowerLoss);
    start();
  }
  void TearDown() override { crash(CrashKind::kProcessKill); }

  void open() {
    loop_ = std::make_unique<Loop>(io_);
    storage_ = std::make_unique<storage::ShardStorage>(*loop_, 100);
    directory_ = storage::LogDir::open(io_, {.path = "/data"}).value();
  }
  void start() {
    open();
    auto loaded = directory_->load_log(*storage_, *this, id_, {});
    log_ = loaded ? std::move(*loaded) : directory_->offline_log(*storage_, *this, id_, topic_id_, {});
    ASSERT_TRUE(directory_->settle());
    directory_->all_loaded();
  }
  void append(int64_t records) {
    for (int64_t i = 0; i < records; ++i) {
      batches_.push_back(storage::test::keyed_batch("key", "value", world_.wall_ms(), {}));
      log_->append(batches_.back(), 0, storage::AppendOrigin::kClient, world_.wall_ms());
    }
    io_.wait_in_poll(false);
    for (int turn = 0; turn < 10'000 && log_->synced_end().offset < log_->next_offset(); ++turn) {
      loop_->run_turn(false);
      world_.advance_to(world_.now_ns() + kMilli);
      world_.fire_due();
    }
    io_.wait_in_poll(true);
    ASSERT_EQ(log_->synced_end().offset, log_->next_offset());
  }
  void save_checkpoints() {
    directory_->note_checkpoints({{id_, log_->recovery_point(), 0, log_->next_offset(), topic_id_}});
    ASSERT_TRUE(directory_->save_checkpoints());
  }
  void crash(CrashKind kind) {
    disk_.lose_power_after(0);
    log_.reset();
    storage_.reset();
    directory_.reset();
    loop_.reset();
    disk_.crash(kind);
  }
  // Only the durable marks cover the last 10 records afterwards.
  void restart_on_full_disk() {
    append(10);
    crash(CrashKind::kProcessKill);
    disk_.set_space(0);
    start();
    disk_.set_space(std::nullopt);
  }
  [[nodiscard]] int64_t stored_mark() const { return directory_->durable_offset(topic_id_, 0); }

  void on_written() override {}
  void on_synced() override {}
  void on_suspended(SysError /*error*/) override {}
  void on_log_failed(SysError /*error*/) override {}

  World world_{1};
  SimDisk disk_{world_};
  SimNetwork network_{world_};
  SimIo io_{world_, disk_, network_, {}};
  std::unique_ptr<Loop> loop_;
  std::unique_ptr<storage::ShardStorage> storage_;
  std::unique_ptr<storage::LogDir> directory_;
  std::unique_ptr<storage::Log> log_;
  storage::TopicPartition id_{"t", 0};
  Uuid topic_id_{{1}};
  std::deque<std::vector<uint8_t>> batches_;
};

TEST_F(EvidenceTest, ARewrittenTopicIdSurvives) {
  const std::string path = "/data/t-0/partition.metadata";
  ASSERT_TRUE(write_file_atomically(io_.files(), path, "torn"));
  ASSERT_TRUE(storage::claim_partition_directory(io_.files(), "/data/t-0", topic_id_));
  crash(CrashKind::kPowerLoss);
  EXPECT_EQ(storage::parse_partition_metadata(read_file(io_.files(), path, 100).value()), topic_id_);
}

TEST_F(EvidenceTest, APeriodicCheckpointSurvives) {
  append(10);
  save_checkpoints();
  crash(CrashKind::kPowerLoss);
  open();
  const auto stored = directory_->checkpoint_of(id_).value_or(storage::PartitionCheckpoint{});
  EXPECT_EQ(stored.recovery_point, kRecords + 10);
  EXPECT_EQ(stored.high_watermark, kRecords + 10);
}

TEST_F(EvidenceTest, TheMarksSurviveTheStartAfterACleanStop) {
  crash(CrashKind::kPowerLoss);
  open();
  EXPECT_EQ(stored_mark(), kRecords);
}

TEST_F(EvidenceTest, AFlippedBitIsNoTornTail) {
  save_checkpoints();
  crash(CrashKind::kPowerLoss);
  const uint64_t size = disk_.file_at(kSegment)->size();
  disk_.file_at(kSegment)->flip_bits((11 * size / kRecords) - 1, 1);
  start();
  EXPECT_TRUE(log_->offline());
  EXPECT_EQ(log_->next_offset(), kRecords);
  EXPECT_EQ(disk_.file_at(kSegment)->size(), size);
}

TEST_F(EvidenceTest, TheMarksSurviveAStartOnAFullDisk) {
  restart_on_full_disk();
  crash(CrashKind::kPowerLoss);
  open();
  EXPECT_EQ(stored_mark(), kRecords + 10);
}

TEST_F(EvidenceTest, MarksThatAFullDiskHasKeptDoNotOutliveATruncation) {
  restart_on_full_disk();
  directory_->lower_checkpoints(id_.directory_name(), {5, 0, 5});
  ASSERT_TRUE(directory_->sync_checkpoints());
  disk_.faults.loses_page_cache = true;
  crash(CrashKind::kPowerLoss);
  open();
  EXPECT_LE(stored_mark(), 5);
}

TEST_F(EvidenceTest, ARecoveryKeepsTheLeaderEpochs) {
  crash(CrashKind::kProcessKill);
  start();
  crash(CrashKind::kPowerLoss);
  EXPECT_EQ(disk_.contents_of(kEpochs), "0\n1\n0 0\n");
}

TEST_F(EvidenceTest, TheEpochsOfARemotePrefixReplaceTheOldOnesWhole) {
  const storage::RemotePrefix prefix{.log_start_offset = 0, .end_offset = 200, .epochs = {{0, 0}, {3, 150}}};
  for (uint64_t changes = 0; changes < 20; ++changes) {
    crash(CrashKind::kPowerLoss);
    disk_.lose_power_after(changes);
    const bool finished = storage::write_remote_prefix(disk_, "/data/t-0", prefix).has_value();
    crash(CrashKind::kPowerLoss);
    ASSERT_NE(disk_.contents_of(kEpochs), "") << changes;
    if (finished) return;
  }
  FAIL() << "the write never finished";
}

}  // namespace
}  // namespace pelton::sim::evidence_crash_test
