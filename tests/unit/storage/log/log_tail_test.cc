#include <gtest/gtest.h>

#include <array>
#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "storage/dir/log_load.h"
#include "storage/dir/log_move.h"
#include "storage/file/tail_reserve.h"
#include "storage/segment/read_windows.h"
#include "tests/unit/storage/log/journal_fixture.h"

namespace pelton::storage::test {
namespace {

using proto::ErrorCode;

class LogTail : public JournalTest {
 protected:
  void SetUp() override {
    h.storage->tail_budget->limit = 1 << 20;
    JournalTest::SetUp();
    pass_ms(1100);
  }

  [[nodiscard]] uint64_t file_size() const { return std::filesystem::file_size(segment()); }
  std::string contents() { return h.read_bytes(0, 1 << 30); }
  // Leaves offsets 1 and 2 in a tail whose write fails, and returns the log's bytes.
  std::string make_unwritable(int error) {
    commit();
    commit();
    const std::string all = contents();
    h.io.fs.write_error = error;
    h.io.fs.write_budget = 30;
    idle();
    EXPECT_EQ(h.log->file_end().offset, 1);
    EXPECT_EQ(live_entries(), 2U);
    return all;
  }
  template <class Done>
  void run_until(Done done) {
    for (int i = 0; !done(); ++i) {
      ASSERT_LT(i, 5000);
      pass_ms(1);
    }
  }
};

TEST_F(LogTail, AnIdleLogIsWrittenInOnePieceWithinThreeSeconds) {
  h.io.fs.log_writes.clear();
  for (int i = 0; i < 10; ++i) commit({.value_bytes = 1000});
  EXPECT_EQ(h.log->durable_end().offset, 11);
  EXPECT_EQ(file_size(), synced_size);
  const std::string all = contents();
  for (int i = 0; i < 30; ++i) pass_ms(100);
  EXPECT_EQ(read_all(segment()), all);
  EXPECT_EQ(h.io.fs.log_writes, std::vector{synced_size});
  EXPECT_EQ(h.storage->tail_budget->used, 0U);
}

TEST_F(LogTail, ASliceHasACopyOfItsPartOfTheTailAlone) {
  commit();
  const FileSlice slice = h.log->read(0, 1000, h.log->written_end(), true).value();
  EXPECT_EQ(slice.file_bytes, synced_size);
  idle();
  EXPECT_EQ(h.storage->tail_budget->used, 0U);
  EXPECT_EQ(as_text(Bytes(slice.copy.get(), slice.length - synced_size)), read_all(segment()).substr(synced_size));
}

TEST_F(LogTail, CopiesBeyondTheWindowsCountAgainstTheirBudget) {
  commit();
  std::vector<FileSlice> slices(ReadWindows::kCount + 1);
  for (FileSlice& slice : slices) slice = h.log->read(1, 1000, h.log->written_end(), true).value();
  EXPECT_EQ(h.storage->copied_tails.used, slices.back().length);
  const std::string batch = contents().substr(synced_size);
  for (const FileSlice& slice : slices) EXPECT_EQ(as_text(Bytes(slice.copy.get(), slice.length)), batch);
  slices.clear();
  EXPECT_EQ(h.storage->copied_tails.used, 0U);
}

TEST_F(LogTail, WithoutRoomForCopiesItIsReadFromTheFile) {
  commit();
  const std::string all = contents();
  h.storage->copied_tails.limit = 0;
  EXPECT_EQ(contents().size(), synced_size);
  run();
  EXPECT_EQ(contents(), all);
}

TEST_F(LogTail, AKillLosesNothing) {
  for (int i = 0; i < 5; ++i) commit();
  const std::string all = contents();
  h.storage->syncs->abandon_journals();
  h.crash();
  ASSERT_EQ(file_size(), synced_size);
  ASSERT_TRUE(replay());
  EXPECT_EQ(read_all(segment()), all);
}

TEST_F(LogTail, AfterARunOfApacheKafkaTheMissingBatchesAreSaved) {
  for (int i = 0; i < 5; ++i) commit();
  const std::string all = contents();
  lose_power();
  ASSERT_TRUE(replay(/*kafka_epoch=*/7));
  EXPECT_EQ(file_size(), synced_size);
  EXPECT_EQ(read_all(h.partition("00000000000000000001.journal.cut")), all.substr(synced_size));
}

TEST_F(LogTail, ABatchThatIsAcknowledgedEarlyTakesItsPredecessorsToTheFile) {
  commit();
  h.io.holds_writes = true;
  h.append({});
  h.log->write_to_file(3);
  h.observer.when_written = [&] { EXPECT_TRUE(h.log->written_end().offset < 3 || h.log->file_end().offset == 3); };
  run();
  EXPECT_EQ(h.log->file_end().offset, 3);
  EXPECT_EQ(read_all(segment()), contents());
}

TEST_F(LogTail, ItIsWrittenBeforeTheSyncThatReplacesAFailedRound) {
  commit();
  h.io.holds_writes = true;
  commit();
  h.io.end_write(EIO);
  h.io.holds_writes = false;
  run();
  EXPECT_EQ(h.log->synced_end().offset, 3);
  EXPECT_EQ(read_all(segment()), contents());
}

TEST_F(LogTail, BeyondTheBudgetBatchesAreWrittenAtOnce) {
  h.storage->tail_budget->limit = 4096;
  commit({.value_bytes = 3000});
  EXPECT_EQ(h.log->file_end().offset, 1);
  for (int64_t end = 3; end < 6; ++end) {
    commit({.value_bytes = 3000});
    EXPECT_EQ(h.log->file_end().offset, end);
  }
}

TEST_F(LogTail, BeyondTheDisksReserveBatchesAreWrittenAtOnce) {
  h.log->home()->tail_reserve->remove(h.io.fs);
  h.io.fs.reported_space = {.total_bytes = 1 << 30, .usable_bytes = 1 << 20};
  commit();
  EXPECT_EQ(h.log->file_end().offset, 2);
  EXPECT_EQ(std::filesystem::file_size(h.dir / "data/.reserve.tails"), (1U << 20) / 32);
  idle();
  commit({.value_bytes = 15'000});
  EXPECT_EQ(h.log->file_end().offset, 2);
  commit({.value_bytes = 15'000});
  EXPECT_EQ(h.log->file_end().offset, 4);
  EXPECT_EQ(h.log->durable_end().offset, 4);
}

TEST_F(LogTail, ItOutlastsAShortageAndOnlyAppendsAreRefused) {
  for (const int error : {ENOSPC, EMFILE, ENOMEM}) {
    SCOPED_TRACE(error);
    const int64_t first = h.log->next_offset();
    commit();
    const std::string all = contents();
    h.io.fs.write_error = error;
    for (int i = 0; i < 3; ++i) idle();
    h.append({});
    run();
    EXPECT_EQ(h.log->next_offset(), first + 1);
    EXPECT_EQ(h.log->file_end().offset, first);
    EXPECT_EQ(contents(), all);
    EXPECT_EQ(live_entries(), 1U);
    h.io.fs.write_error = 0;
    idle();
    idle();
    EXPECT_EQ(read_all(segment()), all);
    EXPECT_EQ(live_entries(), 0U);
    commit();  // The reserve grows again.
    idle();
  }
  EXPECT_FALSE(h.log->failed());
}

TEST_F(LogTail, APauseOfItsLogDelaysNoCheckpoint) {
  commit();
  for (int i = 0; i < 40; ++i) {
    h.log->suspend({ENOSPC});
    pass_ms(100);
  }
  EXPECT_EQ(h.log->synced_end().offset, 2);
  EXPECT_EQ(live_entries(), 0U);
}

TEST_F(LogTail, SearchesByTimeFindItsRecordsWithoutAWrite) {
  constexpr int64_t kFirst = 1'700'000'000'000;
  for (const int64_t later : {30, 10, 50, 40}) commit({.records = 2, .timestamp = kFirst + later, .timestamp_step = 1});
  h.io.fs.write_error = ENOSPC;
  idle();
  ASSERT_EQ(h.log->file_end().offset, 1);
  const auto offset_at = [&](int64_t later) {
    return offset_for_timestamp(*h.log, kFirst + later, h.log->written_end()).value().offset;
  };
  EXPECT_EQ(offset_at(0), 0);
  EXPECT_EQ(offset_at(10), 1);
  EXPECT_EQ(offset_at(31), 2);
  EXPECT_EQ(offset_at(40), 5);
  EXPECT_EQ(offset_at(52), -1);
  EXPECT_EQ(max_timestamp(*h.log, h.log->written_end()).value().offset, 6);
}

TEST_F(LogTail, RetentionFreesItsSegmentWithoutWritingIt) {
  make_unwritable(ENOSPC);
  h.config.retention_ms = 1;
  h.log->set_config(h.config);
  run_until([&] {
    h.log->apply_retention(h.io.wall_ms(), 3);
    return !std::filesystem::exists(segment());
  });
  while (h.log->apply_retention(h.io.wall_ms(), 3) > 0) pass_ms(1);
  EXPECT_EQ(h.storage->tail_budget->used, 0U);
  h.io.fs.write_error = 0;
  idle();
  commit();
  EXPECT_EQ(h.log->durable_end().offset, 4);
}

TEST_F(LogTail, AnAbortedTransactionInItDoesNotKeepItsSegment) {
  commit({.producer_id = 5, .producer_epoch = 0, .sequence = 0, .transactional = true});
  h.append_bytes(make_marker(5, 0, proto::ControlType::kAbort, 1), 0, AppendOrigin::kCoordinator);
  run();
  h.io.fs.write_error = ENOSPC;
  idle();
  ASSERT_EQ(h.log->file_end().offset, 1);
  h.config.retention_ms = 1;
  h.log->set_config(h.config);
  run_until([&] {
    h.log->apply_retention(h.io.wall_ms(), 3);
    return !std::filesystem::exists(segment());
  });
  h.io.fs.write_error = 0;
  idle();
  commit();
  EXPECT_EQ(h.log->durable_end().offset, 4);
}

TEST_F(LogTail, AStopThatCannotWriteItKeepsTheJournal) {
  const std::string all = make_unwritable(ENOSPC);
  h.storage->syncs->close_journals();
  idle();
  EXPECT_FALSE(h.log->close());
  h.crash();
  h.io.fs.write_error = 0;
  ASSERT_TRUE(replay());
  EXPECT_EQ(read_all(segment()), all);
}

TEST_F(LogTail, TheReloadOfAFailedLogWritesAndSyncsIt) {
  const std::string all = make_unwritable(EIO);
  ASSERT_TRUE(h.log->failed());
  const auto reload = [&] {
    LogLoad::Workspace workspace(h.io);
    LogLoad load(*h.log, h.id, h.config);
    load.read(workspace);
    load.sync(h.io.fs);
    return load.finish(*h.log);
  };
  EXPECT_FALSE(reload());
  idle();
  EXPECT_EQ(live_entries(), 2U);
  h.io.fs.write_error = 0;
  std::unique_ptr<Log> loaded = reload().value();
  loaded->take_over_from(*h.log);
  h.log = std::move(loaded);
  EXPECT_EQ(h.log->synced_end().offset, 3);
  EXPECT_EQ(read_all(segment()), all);
}

TEST_F(LogTail, AMoveCopiesItToTheTarget) {
  commit();
  const std::string all = contents();
  h.io.fs.full = h.dir / "data/t-0/0";
  idle();
  ASSERT_EQ(h.log->file_end().offset, 1);
  const std::unique_ptr<LogDir> target = LogDir::open(h.io, {.path = h.dir / "target"}).value();
  std::optional<Status> outcome;
  const auto await_outcome = [&] {
    run_until([&] { return outcome.has_value(); });
    return std::exchange(outcome, std::nullopt).value_or(sys_error(ETIMEDOUT));
  };
  {
    LogMove move(*h.log, h.id, *target);
    move.copy(1 << 20, [&](Status done) { outcome = done; });
    ASSERT_TRUE(await_outcome());
    ASSERT_TRUE(move.freeze());
    run_until([&] { return move.drained(); });
    move.finish(2, [&](Status done) { outcome = done; });
    ASSERT_TRUE(await_outcome());
  }
  EXPECT_EQ(read_all(h.dir / "target/t-0/00000000000000000000.log"), all);
  EXPECT_EQ(contents(), all);
  idle();
  EXPECT_EQ(live_entries(), 0U);
  h.crash();
}

class BusyTails : public JournalTest {
  void SetUp() override {}
};

TEST_F(BusyTails, TheyAreWrittenEarlyButNotTogether) {
  h.storage->tail_budget->limit = 16 << 20;
  h.storage->syncs->use_journals({.max_bytes = 64 << 20});
  commit();
  if (journal().empty()) GTEST_SKIP() << "impossible here: the temporary directory does not support O_DIRECT";
  for (int32_t i = 1; i <= 10; ++i) add_log(i);
  pass_ms(1100);
  std::set<int> steps_with_writes;
  for (int step = 0; step < 50; ++step) {
    h.io.fs.log_writes.clear();
    for (const auto& log : others) {
      log->append(h.batches.emplace_back(make_batch({.value_bytes = 4000})), 0, AppendOrigin::kClient, 0);
    }
    pass_ms(1);
    if (!h.io.fs.log_writes.empty()) steps_with_writes.insert(step);
  }
  EXPECT_GE(steps_with_writes.size(), 6U);
  EXPECT_GE(*steps_with_writes.begin(), 15);
  for (const auto& log : others) EXPECT_GT(log->file_end().offset, 15);
}

}  // namespace
}  // namespace pelton::storage::test
