// Interrupts a truncation, and the appends that follow it, after every change to the simulated disk. The log has
// entries in the commit journal, recent checkpoints, a reader that holds a slice, and a compaction round in progress.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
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
#include "storage/journal/journal_replay.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_reader.h"
#include "storage/log/write/sync_queue.h"
#include "tests/sim/world/sim_io.h"
#include "tests/unit/storage/compaction/keyed_log.h"

namespace pelton::sim::truncation_crash_test {
namespace {

namespace keyed = storage::test;

// It maps base offsets to batches.
using Batches = std::map<int64_t, std::vector<uint8_t>>;

constexpr int64_t kLogStart = 1;
constexpr int64_t kTransactionStart = 4;
constexpr int64_t kAbortMarker = 10;
constexpr int64_t kOldEnd = 14;

struct Cut {
  int64_t offset = 0;
  bool restart = false;
  int compaction_steps = 0;

  [[nodiscard]] bool keeps_batches() const { return !restart && offset >= kLogStart; }
};

// Segments begin at offsets 0, 3, 6 and 9. The log counts as clean, so a compaction round only merges them.
class Replica final : public storage::LogObserver {
 public:
  Replica(uint64_t seed, const Cut& cut) : world_(seed), cut_(cut) {
    disk_.sharing.min_paths = (seed + (seed / 100)) % 2;
    start();
    for (int64_t offset = 0; offset < kOldEnd; ++offset) {
      if (offset % 3 == 0 && offset <= 9) time_ += 10;
      const auto options = offset == kTransactionStart ? keyed::in_transaction(7, 0) : proto::BatchOptions();
      EXPECT_TRUE(replicate(old_, offset, offset < 8 ? 1 : 2,
                            offset == kAbortMarker
                                ? keyed::marker_batch(7, proto::ControlType::kAbort, time_)
                                : keyed::keyed_batch(std::to_string(offset), "old", time_, options)));
      if (offset == 9) empty_journal();
    }
    EXPECT_LT(log_->synced_end().offset, kOldEnd - 1) << "the journal should hold the last batches";
    log_->set_log_start_offset(kLogStart);
    log_->compaction().set_clean_end(9);
    save_checkpoints(log_->recovery_point());
    begin_compaction();
  }
  ~Replica() override { end_process(); }
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // Returns false if the work needed fewer changes, so that it was not interrupted.
  bool crash_after(uint64_t changes, CrashKind kind) {
    disk_.lose_power_after(changes);
    truncate_and_continue();
    const bool interrupted = disk_.lost_power();
    EXPECT_TRUE(interrupted || durable_end_ == cut_.offset + 5);
    end_process();
    disk_.crash(kind);
    return interrupted;
  }

  // The log is a prefix of the old one or of the new one, and has everything that was reported as durable.
  void expect_recovery() {
    ASSERT_NO_FATAL_FAILURE(start());
    const int64_t end = log_->next_offset();
    Batches expected = truncated_ ? new_ : old_;
    std::erase_if(expected,
                  [&](const auto& each) { return each.first < log_->log_start_offset() || each.first >= end; });
    Batches found;
    EXPECT_TRUE(log_->for_each_batch(0, [&](Bytes bytes) {
      const proto::BatchView batch(bytes);
      EXPECT_EQ(log_->epoch_of(batch.base_offset()), batch.partition_leader_epoch());
      found[batch.base_offset()].assign(bytes.begin(), bytes.end());
      return true;
    }));
    EXPECT_EQ(found, expected);
    if (truncated_ || cut_.keeps_batches()) {
      EXPECT_GE(end, std::max(cut_.offset, durable_end_));
      EXPECT_EQ(log_->log_start_offset(), cut_.keeps_batches() ? kLogStart : cut_.offset);
    }
    const auto has_old = [&](int64_t offset) { return found.contains(offset) && found[offset] == old_[offset]; };
    EXPECT_EQ(log_->reader().first_unstable(end).has_value(), has_old(kTransactionStart) && !has_old(kAbortMarker));
    if (!has_old(kTransactionStart)) return;
    const auto slice = log_->read(kTransactionStart, 1000, log_->written_end(), true);
    EXPECT_EQ(log_->aborted_transactions(kTransactionStart, slice.value())->size(), has_old(kAbortMarker) ? 1U : 0U);
  }

  // Recovery cuts a torn tail off, and its sync fails. The next recovery finds the file short in the page cache.
  void expect_durable_cut_after_failed_sync() {
    const auto open_active = [&] {
      return storage::OpenFile::open(disk_, "/data/t-0/00000000000000000009.log", OpenMode::kReadWrite).value();
    };
    restart(CrashKind::kProcessKill);
    ASSERT_TRUE(directory_->settle());
    const uint64_t size = disk_.size(open_active().fd()).value();
    ASSERT_TRUE(disk_.truncate(open_active().fd(), size + 1'000));
    ASSERT_TRUE(disk_.sync(open_active().fd()));
    restart(CrashKind::kProcessKill);
    disk_.faults.sync_error = 1;
    ASSERT_FALSE(directory_->settle());
    disk_.faults.sync_error = 0;
    restart(CrashKind::kProcessKill);
    ASSERT_TRUE(directory_->settle());
    end_process();
    disk_.crash(CrashKind::kPowerLoss);
    EXPECT_EQ(disk_.size(open_active().fd()).value(), size);
  }

  // Retention rolls the log and deletes all its segments. The power fails before the directory is synced again.
  void expect_same_end_after_retention() {
    restart(CrashKind::kProcessKill);
    ASSERT_TRUE(directory_->settle());
    save_checkpoints(kOldEnd);
    storage::LogConfig config = keyed::rolling_compacted_config();
    config.replicated = config.delete_policy = true;
    config.retention_bytes = 0;
    log_->set_config(config);
    ASSERT_TRUE(run_until([&] { return log_->apply_retention(time_, kOldEnd) >= 0 && log_->size_bytes() == 0; }));
    ASSERT_NO_FATAL_FAILURE(restart(CrashKind::kPowerLoss));
    EXPECT_EQ(log_->next_offset(), kOldEnd);
  }

  void on_written() override {}
  void on_synced() override {}
  void on_suspended(SysError /*error*/) override {}
  void on_log_failed(SysError /*error*/) override {}
  void on_truncated() override { truncated_ = true; }

 private:
  void start() {
    io_.wait_in_poll(false);
    loop_ = std::make_unique<Loop>(io_);
    storage_ = std::make_unique<storage::ShardStorage>(*loop_, 100);
    storage_->syncs->use_journals({.max_bytes = uint64_t{128} << 10});
    if (disk_.exists("/data")) {
      storage::JournalReplay::Context context;
      context.topic_exists = [](Uuid) { return true; };
      ASSERT_TRUE(storage::JournalReplay().replay(disk_, "/data", context));
      EXPECT_TRUE(keyed::files_ending_with(disk_, "/data/t-0", ".journal.cut").empty());
    }
    directory_ = storage::LogDir::open(io_, {.path = "/data"}).value();
    storage::LogConfig config = keyed::rolling_compacted_config();
    config.replicated = true;
    if (directory_->partitions().empty()) {
      log_ = directory_->create_log(*storage_, *this, id_, topic_id_, config).value();
      return;
    }
    auto loaded = directory_->load_log(*storage_, *this, id_, config);
    ASSERT_TRUE(loaded) << loaded.error().text;
    log_ = std::move(*loaded);
  }

  void restart(CrashKind kind) {
    end_process();
    disk_.crash(kind);
    start();
  }

  template <class Done>
  bool run_until(Done done) {
    for (int turn = 0; turn < 100'000 && !done() && !disk_.lost_power(); ++turn) {
      loop_->run_turn(false);
      if (!world_.fire_due()) world_.advance_to(std::min(world_.next_event_ns(), world_.now_ns() + kMilli));
    }
    return done();
  }

  bool replicate(Batches& batches, int64_t offset, int32_t epoch, std::vector<uint8_t> batch) {
    proto::set_base_offset(batch, offset);
    proto::set_partition_leader_epoch(batch, epoch);
    log_->append_replicated(batches[offset] = std::move(batch), epoch, time_);
    return run_until([&] { return log_->durable_end().offset > offset; });
  }

  void save_checkpoints(int64_t recovery_point) {
    directory_->note_checkpoints({{id_, recovery_point, kLogStart, kOldEnd, topic_id_, nullptr, 9}});
    EXPECT_TRUE(directory_->save_checkpoints());
    EXPECT_TRUE(write_file_atomically(disk_, "/data/log-start-offset-checkpoint", directory_->format_log_starts()));
    EXPECT_TRUE(disk_.sync_paths(directory_->checkpoint_paths()));
  }

  // A checkpoint starts after 1 to 2 s without a round.
  void empty_journal() {
    for (int second = 0; second < 3; ++second) {
      world_.advance_to(world_.now_ns() + kSecond);
      loop_->run_turn(false);
      EXPECT_TRUE(run_until([&] { return storage_->syncs->idle(); }));
    }
  }

  // The renames of the last step are still in flight when the truncation starts.
  void begin_compaction() {
    if (cut_.compaction_steps == 0) return;
    storage::Compaction round(log_->compaction().plan(time_, log_->written_end()).value_or(storage::CompactionPlan()));
    for (int left = cut_.compaction_steps; left > 0;) {
      const storage::Compaction::Step step = round.run();
      if (step == storage::Compaction::Step::kMore) continue;
      ASSERT_EQ(step, storage::Compaction::Step::kSwap);
      std::ignore =
          --left > 0 ? keyed::apply_step(*storage_, *log_, round, step) : log_->compaction().advance_swap(round.swap());
    }
  }

  void truncate_and_continue() {
    const auto slice = log_->read(std::clamp(cut_.offset, kLogStart, kOldEnd - 1), 1000, log_->written_end(), true);
    if (!slice) return;
    const std::string before = read(*slice);
    if (cut_.keeps_batches()) new_.insert(old_.begin(), old_.lower_bound(cut_.offset));
    cut_.restart ? log_->restart_at(cut_.offset) : log_->truncate(cut_.offset);
    if (!run_until([&] { return truncated_; })) return;
    for (const int64_t offset : {cut_.offset, cut_.offset + 3, cut_.offset + 4}) {
      if (!replicate(new_, offset, 3, keyed::keyed_batch(std::to_string(offset), "new", time_))) return;
      durable_end_ = offset + 1;
      EXPECT_TRUE(before.starts_with(read(*slice))) << "a pinned slice shows new batches";
    }
  }

  std::string read(const storage::FileSlice& slice) {
    std::vector<uint8_t> bytes(slice.length);
    bytes.resize(disk_.pread(slice.file, bytes, slice.position).value_or(0));
    return std::string(as_text(bytes));
  }

  void end_process() {
    disk_.lose_power_after(0);
    io_.wait_in_poll(true);
    if (storage_) storage_->syncs->abandon_journals();
    log_.reset();
    storage_.reset();
    directory_.reset();
    loop_.reset();
  }

  World world_;
  Cut cut_;
  SimDisk disk_{world_};
  SimNetwork network_{world_};
  SimIo io_{world_, disk_, network_, {}};
  std::unique_ptr<Loop> loop_;
  std::unique_ptr<storage::ShardStorage> storage_;
  std::unique_ptr<storage::LogDir> directory_;
  std::unique_ptr<storage::Log> log_;
  storage::TopicPartition id_{"t", 0};
  Uuid topic_id_{{1}};
  int64_t time_ = world_.wall_ms();
  Batches old_;
  Batches new_;
  bool truncated_ = false;
  int64_t durable_end_ = 0;  // This is the end of the new batches that were reported as durable.
};

// Draw 0 is a kill, and the others are power losses that keep different unsynced changes.
void crash_at_every_change(const Cut& cut, uint64_t draws) {
  uint64_t changes = 0;
  for (bool interrupted = true; interrupted && !testing::Test::HasFailure(); ++changes) {
    for (uint64_t draw = 0; draw <= draws; ++draw) {
      SCOPED_TRACE(testing::Message() << "offset " << cut.offset << ", compaction step " << cut.compaction_steps
                                      << ", after " << changes << " changes, draw " << draw);
      Replica replica((changes * 100) + draw, cut);
      interrupted = replica.crash_after(changes, draw == 0 ? CrashKind::kProcessKill : CrashKind::kPowerLoss);
      replica.expect_recovery();
    }
  }
  EXPECT_GT(changes, 15U);
}

TEST(TruncationCrash, JournaledBatchesNeverReturn) { crash_at_every_change({.offset = 12}, 4); }

TEST(TruncationCrash, ACutAtOrInsideASegmentLeavesAPrefix) {
  for (const int64_t offset : {10, 9, 2}) crash_at_every_change({.offset = offset}, 3);
}

TEST(TruncationCrash, ACutBelowTheLogStartLowersIt) { crash_at_every_change({.offset = 0}, 3); }

TEST(TruncationCrash, ARestartKeepsNothingOfTheOldLog) { crash_at_every_change({.offset = 100, .restart = true}, 3); }

TEST(TruncationCrash, ATornTailStaysCutAfterAFailedSync) { Replica(1, {}).expect_durable_cut_after_failed_sync(); }

TEST(RetentionCrash, DeletingEverySegmentKeepsTheLogEnd) {
  for (uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    Replica(seed, {}).expect_same_end_after_retention();
  }
}

TEST(TruncationCrash, ACutInsideAMergeSurvivesEachOfItsStages) {
  for (int steps = 1; steps <= 5; ++steps) crash_at_every_change({.offset = 5, .compaction_steps = steps}, 1);
}

}  // namespace
}  // namespace pelton::sim::truncation_crash_test
