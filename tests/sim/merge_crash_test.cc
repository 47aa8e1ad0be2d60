// Interrupts a compaction round that merges segments after every one of its changes to the simulated disk, by a kill
// and by power losses, and interrupts the startup that finishes the merge in the same way.
#include <gtest/gtest.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/dir/log_dir.h"
#include "storage/file/open_file.h"
#include "storage/log/core/active_producers.h"
#include "storage/log/core/log_reader.h"
#include "storage/log/core/shard_storage.h"
#include "storage/log/files/partition_files.h"
#include "tests/sim/world/sim_io.h"
#include "tests/unit/storage/compaction/keyed_log.h"

namespace pelton::sim::merge_crash_test {
namespace {

namespace keyed = storage::test;

constexpr const char* kPartition = "/data/t-0";
constexpr uint64_t kPowerLossDraws = 8;

// One log on a simulated disk. Its batches have a segment each, more than one stage of a swap removes.
class Machine final : public storage::LogObserver {
 public:
  // With `already_clean` the round only merges, so the aborted record stays and needs its transaction index.
  Machine(uint64_t seed, bool already_clean) : world_(seed) {
    io_.wait_in_poll(true);
    start();
    put("deleted", "value");
    put("k", "committed", keyed::in_transaction(8, 0));
    append(keyed::marker_batch(8, proto::ControlType::kCommit, time_ += 10), storage::AppendOrigin::kCoordinator);
    put("k", "aborted", keyed::in_transaction(7, 0));
    put("deleted", std::nullopt);
    append(keyed::marker_batch(7, proto::ControlType::kAbort, time_ += 10), storage::AppendOrigin::kCoordinator);
    for (int i = 0; i < 9; ++i) put("key " + std::to_string(i % 7), std::to_string(i));
    values_ = keyed::CommittedReader(*log_, disk_).values;
    end_ = log_->next_offset();
    shut_down(already_clean ? end_ - 1 : 0);
    start();
    // An earlier round has failed. If this file stayed, a startup would discard the swap.
    EXPECT_TRUE(storage::OpenFile::open(disk_, std::string(kPartition) + "/00000000000000000000.txnindex.cleaned",
                                        OpenMode::kCreate));
  }
  ~Machine() override { end_process(); }
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;
  Machine(Machine&&) = delete;
  Machine& operator=(Machine&&) = delete;

  // These two return false if the work needed fewer changes, so that it was not interrupted.
  bool crash_in_round(uint64_t changes, CrashKind kind) {
    disk_.lose_power_after(changes);
    keyed::run_round(*storage_, *log_, time_);
    return crash(kind);
  }
  bool crash_in_startup(uint64_t changes, CrashKind kind) {
    disk_.lose_power_after(changes);
    std::ignore = storage::collect_partition_files(disk_, kPartition);
    return crash(kind);
  }
  size_t count_files(const char* suffix) { return keyed::files_ending_with(disk_, kPartition, suffix).size(); }

  void expect_recovery() {
    ASSERT_NO_FATAL_FAILURE(start());
    EXPECT_EQ(count_files(".swap") + count_files(".cleaned"), 0U);
    size_t segments = count_files(".log");
    EXPECT_TRUE(segments == 2 || segments == static_cast<size_t>(end_)) << segments << " segments";
    expect_records();
    EXPECT_TRUE(keyed::run_round(*storage_, *log_, time_).status);
    EXPECT_EQ(count_files(".log"), 2U);
    expect_records();
  }

  void on_written() override {}
  void on_synced() override {}
  void on_suspended(SysError /*error*/) override {}
  void on_log_failed(SysError /*error*/) override {}

 private:
  void expect_records() {
    EXPECT_EQ(keyed::CommittedReader(*log_, disk_).values, values_);
    EXPECT_EQ(log_->log_start_offset(), 0);
    EXPECT_EQ(log_->next_offset(), end_);
    EXPECT_EQ(log_->epoch_of(end_ - 2), 0);
    EXPECT_FALSE(log_->reader().first_unstable(end_).has_value());
    EXPECT_EQ(log_->producers().count(), 2U);
  }

  void start() {
    loop_ = std::make_unique<Loop>(io_);
    storage_ = std::make_unique<storage::ShardStorage>(*loop_, 100);
    auto opened = storage::LogDir::open(io_, {.path = "/data"});
    ASSERT_TRUE(opened) << opened.error().text;
    directory_ = std::move(*opened);
    if (directory_->partitions().empty()) {
      log_ = directory_->create_log(*storage_, *this, id_, topic_id_, keyed::rolling_compacted_config()).value();
    } else {
      auto loaded = directory_->load_log(*storage_, *this, id_, keyed::rolling_compacted_config());
      ASSERT_TRUE(loaded) << loaded.error().text;
      log_ = std::move(*loaded);
    }
    ASSERT_TRUE(directory_->settle());
  }

  void put(const std::string& key, const std::optional<std::string>& value, const proto::BatchOptions& options = {}) {
    append(keyed::keyed_batch(key, value, time_ += 10, options), storage::AppendOrigin::kClient);
  }
  void append(std::vector<uint8_t> batch, storage::AppendOrigin origin) {
    ASSERT_EQ(log_->append(batches_.emplace_back(std::move(batch)), 0, origin, time_).error, proto::ErrorCode::kNone);
    ASSERT_TRUE(log_->write_queued());
  }

  // The recovery point is at the end, so no startup repairs the merged segment by scanning it.
  void shut_down(int64_t clean_end) {
    ASSERT_TRUE(log_->close());
    directory_->note_checkpoints({{id_, end_, 0, end_, topic_id_, nullptr, clean_end}});
    ASSERT_TRUE(directory_->save_checkpoints());
    ASSERT_TRUE(directory_->mark_clean_shutdown());
    end_process();
  }
  void end_process() {
    log_.reset();
    storage_.reset();
    directory_.reset();
    loop_.reset();
  }
  bool crash(CrashKind kind) {
    bool interrupted = disk_.lost_power();
    disk_.lose_power_after(0);
    end_process();
    disk_.crash(kind);
    return interrupted;
  }

  World world_;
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
  int64_t time_ = world_.wall_ms();
  int64_t end_ = 0;
  std::map<std::string, std::string> values_;
};

// Draw 0 is a kill, and the others are power losses that keep different unsynced changes.
CrashKind kind_of(uint64_t draw) { return draw == 0 ? CrashKind::kProcessKill : CrashKind::kPowerLoss; }

void crash_at_every_change(bool already_clean) {
  int committed_swaps = 0;
  bool interrupted = true;
  for (uint64_t changes = 0; interrupted && !testing::Test::HasFailure(); ++changes) {
    for (uint64_t draw = 0; draw <= kPowerLossDraws; ++draw) {
      SCOPED_TRACE(testing::Message() << "after " << changes << " changes, draw " << draw);
      Machine machine((changes * 100) + draw, already_clean);
      interrupted = machine.crash_in_round(changes, kind_of(draw));
      committed_swaps += static_cast<int>(machine.count_files(".log.swap"));
      machine.expect_recovery();
    }
  }
  EXPECT_GT(committed_swaps, 100);
}

TEST(MergeCrash, ARoundThatCleansAndMergesSurvivesACrashAtEveryChange) { crash_at_every_change(false); }

TEST(MergeCrash, ARoundThatOnlyMergesSurvivesACrashAtEveryChange) { crash_at_every_change(true); }

// Returns the number of startups that were interrupted after a kill at this point of the round.
int crash_at_every_startup_change(uint64_t round_changes, uint64_t draws) {
  int startups = 0;
  bool interrupted = true;
  for (uint64_t changes = 0; interrupted && !testing::Test::HasFailure(); ++changes) {
    for (uint64_t draw = 0; draw <= draws; ++draw) {
      SCOPED_TRACE(testing::Message() << "after " << round_changes << " and " << changes << " changes, draw " << draw);
      Machine machine((round_changes * 100'000) + (changes * 100) + draw, true);
      machine.crash_in_round(round_changes, CrashKind::kProcessKill);
      interrupted = machine.crash_in_startup(changes, kind_of(draw));
      startups += static_cast<int>(interrupted);
      machine.expect_recovery();
    }
  }
  return startups;
}

TEST(MergeCrash, TheStartupAfterAKillSurvivesACrashAtEveryChange) {
  int startups = 0;
  size_t last_swaps = 0;
  for (uint64_t changes = 0; !HasFailure(); ++changes) {
    Machine machine(changes, true);
    if (!machine.crash_in_round(changes, CrashKind::kProcessKill)) break;
    // The states in which only the number of replaced files differs are alike, so a few of them are enough.
    size_t swaps = machine.count_files(".swap");
    bool is_new_stage = swaps != std::exchange(last_swaps, swaps);
    if (is_new_stage) startups += crash_at_every_startup_change(changes, kPowerLossDraws);
    if (!is_new_stage && changes % 16 == 0) startups += crash_at_every_startup_change(changes, 1);
  }
  EXPECT_GT(startups, 500);
}

}  // namespace
}  // namespace pelton::sim::merge_crash_test
