// Interrupts the move and the removal of a log after every change to the simulated disk. The log has several segments,
// entries in the commit journal, a durable mark, checkpoint entries and a raised start offset.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "reactor/core/loop.h"
#include "storage/dir/log_dir_survey.h"
#include "storage/dir/log_dirs.h"
#include "storage/dir/log_move.h"
#include "storage/dir/log_removal.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/write/sync_queue.h"
#include "storage/segment/descriptor_cache.h"
#include "tests/sim/world/sim_io.h"
#include "tests/unit/storage/compaction/keyed_log.h"

namespace pelton::sim::replica_crash_test {
namespace {

namespace keyed = storage::test;

class TwoDisks final : public storage::LogObserver {
 public:
  using Work = bool (TwoDisks::*)();

  explicit TwoDisks(uint64_t seed) : world_(seed) {
    config_.replicated = true;
    start();
    log_ = directory(0).create_log(*storage_, *this, id_, topic_id_, config_).value();
    for (int i = 0; i < 12; ++i) {
      append(i == 2 || i == 4);
      EXPECT_TRUE(await_durable());
      EXPECT_TRUE(run_until([&] { return storage_->syncs->idle(); }));
    }
    EXPECT_LT(log_->synced_end().offset, durable_end_) << "the journal should hold the last batches";
    log_->set_log_start_offset(log_start_);
    directory(0).note_checkpoints({{id_, log_->recovery_point(), log_start_, durable_end_, topic_id_}});
    EXPECT_TRUE(directory(0).save_checkpoints());
    EXPECT_TRUE(write_file_atomically(disk_, "/a/log-start-offset-checkpoint", directory(0).format_log_starts()));
    EXPECT_TRUE(disk_.sync_paths(directory(0).checkpoint_paths()));
  }
  ~TwoDisks() override { end_process(); }
  TwoDisks(const TwoDisks&) = delete;
  TwoDisks& operator=(const TwoDisks&) = delete;

  // Returns false if the work needed fewer changes, so that it was not interrupted.
  bool crash_after(Work work, uint64_t changes, CrashKind kind) {
    disk_.lose_power_after(changes);
    const bool finished = (this->*work)();
    const bool interrupted = disk_.lost_power();
    EXPECT_TRUE(interrupted || finished);
    end_process();
    disk_.crash(kind);
    return interrupted;
  }

  bool move_there_and_back() { return begin_move(1) && finish_move() && begin_move(0) && finish_move(); }

  bool truncate_while_moving() {
    if (!begin_move(1)) return false;
    durable_end_ = 3;
    log_->truncate(durable_end_);
    if (!run_until([&] { return !log_->truncating(); })) return false;
    batches_.resize(durable_end_);
    append(false);
    EXPECT_FALSE(move_->freeze());
    return await_durable() && catch_up() && finish_move();
  }

  bool remove_and_add_again() {
    durable_end_ = 0;
    removing_ = true;
    removal_->remove(std::move(log_), id_, storage::LogRemoval::Files::kDelete);
    if (!run_until([&] { return !removal_->holds(id_); })) return false;
    removing_ = false;
    batches_.clear();
    log_start_ = 0;
    log_ = directory(0).create_log(*storage_, *this, id_, topic_id_, config_, storage::MakeFiles::kLater).value();
    append(false);
    return await_durable();
  }

  // One directory has the log, with everything that was reported as durable and nothing of an earlier log.
  void expect_recovery() {
    ASSERT_NO_FATAL_FAILURE(start());
    const auto holders = directories_->holders();
    if (holders.empty()) {
      EXPECT_EQ(durable_end_, 0);
      EXPECT_EQ(directory(0).durable_offset(topic_id_, 0), 0);
      EXPECT_FALSE(directory(0).checkpoint_of(id_));
      return;
    }
    auto loaded = holders.at("t-0").directory->load_log(*storage_, *this, id_, config_);
    ASSERT_TRUE(loaded) << loaded.error().text;
    log_ = std::move(*loaded);
    EXPECT_GE(log_->next_offset(), durable_end_);
    EXPECT_TRUE(removing_ || log_->log_start_offset() == log_start_);
    int64_t offset = log_->log_start_offset();
    EXPECT_TRUE(log_->for_each_batch(offset, [&](Bytes bytes) {
      EXPECT_TRUE(std::ranges::equal(bytes, batches_.at(offset))) << "offset " << offset;
      ++offset;
      return true;
    }));
    EXPECT_EQ(offset, log_->next_offset());
  }

  void on_written() override {}
  void on_synced() override {
    if (!disk_.lost_power() && !log_->truncating()) durable_end_ = log_->durable_end().offset;
  }
  void on_suspended(SysError /*error*/) override {}
  void on_log_failed(SysError /*error*/) override {}

 private:
  storage::LogDir& directory(size_t index) { return *directories_->places()[index].directory; }

  void start() {
    io_.wait_in_poll(false);
    loop_ = std::make_unique<Loop>(io_);
    storage_ = std::make_unique<storage::ShardStorage>(*loop_, 100);
    storage_->syncs->use_journals({.max_bytes = uint64_t{128} << 10});
    removal_ = std::make_unique<storage::LogRemoval>(
        *storage_, [this](auto&, auto&, Status outcome) { EXPECT_TRUE(outcome || disk_.lost_power()); });
    storage::LogDirsOptions options{.paths = {"/a", "/b"}};
    options.inspect = [&](auto surveys) -> Result<void, std::string> {
      storage::JournalReplay replay;
      for (const storage::LogDirSurvey& each : surveys) {
        EXPECT_TRUE(!each.has_journals || replay.replay(disk_, each.path, {.log_directories = options.paths}));
      }
      EXPECT_FALSE(replay.unfinished());
      return {};
    };
    auto opened = storage::LogDirs::open(io_, options);
    ASSERT_TRUE(opened) << opened.error();
    directories_ = std::move(*opened);
  }

  template <class Done>
  bool run_until(Done done) {
    for (int turn = 0; turn < 100'000 && !disk_.lost_power(); ++turn) {
      if (done()) return true;
      loop_->run_turn(false);
      if (!world_.fire_due()) world_.advance_to(std::min(world_.next_event_ns(), world_.now_ns() + kMilli));
    }
    return false;
  }

  void append(bool roll) {
    if (roll) time_ += 10;
    auto& batch = batches_.emplace_back(keyed::keyed_batch("key", std::to_string(++appends_), time_));
    log_->append(batch, 0, storage::AppendOrigin::kClient, time_);
  }

  bool await_durable() {
    return run_until([&] { return std::cmp_equal(durable_end_, batches_.size()); });
  }

  storage::LogMove::Done note_outcome() {
    outcome_.reset();
    return [this](Status outcome) { outcome_ = outcome; };
  }

  bool begin_move(size_t target) {
    move_ = std::make_unique<storage::LogMove>(*log_, id_, directory(target));
    return catch_up();
  }

  bool catch_up() {
    do {
      move_->copy(500, note_outcome());
      append(false);
      if (!run_until([&] { return outcome_.has_value(); }) || !*outcome_) return false;
    } while (!move_->progress().caught_up);
    return true;
  }

  bool is_readable(const Result<storage::FileSlice, proto::ErrorCode>& slice, int64_t offset) {
    std::vector<uint8_t> bytes(batches_[offset].size());
    return disk_.lost_power() ||
           (slice && disk_.pread(slice->file, bytes, slice->position) && bytes == batches_[offset]);
  }

  // Appends, a roll and reads arrive while the log is frozen, and a reader holds a slice of the active segment.
  bool finish_move() {
    const int64_t last = log_->written_end().offset - 1;
    const auto held = log_->read(last, 1000, log_->written_end(), true);
    EXPECT_TRUE(move_->freeze());
    append(false);
    if (!run_until([&] { return move_->drained(); })) return false;
    move_->finish(durable_end_, note_outcome());
    append(true);
    const bool switched = run_until([&] {
      storage_->descriptors->set_limit(1);  // The read has to open its file.
      storage_->descriptors->set_limit(100);
      EXPECT_TRUE(is_readable(log_->read(log_start_, 1000, log_->written_end(), true), log_start_));
      return outcome_.has_value();
    });
    if (!switched || !*outcome_) return false;
    EXPECT_EQ(log_->home(), &move_->target());
    EXPECT_TRUE(is_readable(held, last));
    removal_->forget(move_->source(), id_, topic_id_);
    move_.reset();
    return await_durable() && run_until([&] { return !removal_->holds(id_); });
  }

  void end_process() {
    disk_.lose_power_after(0);
    io_.wait_in_poll(true);
    if (storage_) storage_->syncs->abandon_journals();
    move_.reset();
    removal_.reset();
    log_.reset();
    storage_.reset();
    directories_.reset();
    loop_.reset();
  }

  World world_;
  SimDisk disk_{world_};
  SimNetwork network_{world_};
  SimIo io_{world_, disk_, network_, {}};
  std::unique_ptr<Loop> loop_;
  std::unique_ptr<storage::ShardStorage> storage_;
  std::unique_ptr<storage::LogDirs> directories_;
  std::unique_ptr<storage::Log> log_;
  std::unique_ptr<storage::LogRemoval> removal_;
  std::unique_ptr<storage::LogMove> move_;
  std::optional<Status> outcome_;
  storage::LogConfig config_ = keyed::rolling_compacted_config();
  storage::TopicPartition id_{"t", 0};
  Uuid topic_id_{{1}};
  int64_t time_ = world_.wall_ms();
  std::deque<std::vector<uint8_t>> batches_;  // The index is the offset.
  int appends_ = 0;
  int64_t log_start_ = 1;
  int64_t durable_end_ = 0;
  bool removing_ = false;
};

// Draw 0 is a kill, and the others are power losses that keep different unsynced changes.
void crash_at_every_change(TwoDisks::Work work, uint64_t draws) {
  uint64_t changes = 0;
  for (bool interrupted = true; interrupted && !testing::Test::HasFailure(); ++changes) {
    for (uint64_t draw = 0; draw <= draws; ++draw) {
      SCOPED_TRACE(testing::Message() << "after " << changes << " changes, draw " << draw);
      TwoDisks disks((changes * 100) + draw);
      interrupted = disks.crash_after(work, changes, draw == 0 ? CrashKind::kProcessKill : CrashKind::kPowerLoss);
      disks.expect_recovery();
    }
  }
  EXPECT_GT(changes, 15U);
}

TEST(ReplicaCrash, AMoveLeavesOneCompleteLog) { crash_at_every_change(&TwoDisks::move_there_and_back, 1); }

TEST(ReplicaCrash, ATruncationRestartsTheCopy) {
  TwoDisks disks(1);
  EXPECT_FALSE(disks.crash_after(&TwoDisks::truncate_while_moving, 100'000, CrashKind::kPowerLoss));
  disks.expect_recovery();
}

TEST(ReplicaCrash, AReplicaThatReturnsInheritsNothing) { crash_at_every_change(&TwoDisks::remove_and_add_again, 4); }

}  // namespace
}  // namespace pelton::sim::replica_crash_test
