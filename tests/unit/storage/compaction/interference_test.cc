// Compaction when files are removed or damaged, or when a sync of the directory fails.
#include <gtest/gtest.h>

#include <filesystem>
#include <optional>
#include <string>
#include <utility>

#include "storage/file/lookup_files.h"
#include "storage/log/core/log_compaction.h"
#include "tests/unit/storage/compaction/keyed_log_fixture.h"
#include "tests/unit/storage/renaming_steps.h"

namespace pelton::storage::interference_test {
namespace {

namespace fs = std::filesystem;
using Step = Compaction::Step;

class InterferenceTest : public test::KeyedLogFixture {
 public:
  // Segment 1 has a value that the tombstone in segment 2 deletes.
  void SetUp() override {
    put("first", "value");
    put("k", "old");
    put("k", std::nullopt);
    put("last", "value");
  }
  std::optional<CompactionPlan> plan() {
    auto due = h.log->compaction().plan(time, h.log->written_end());
    if (due) due->max_key_bytes = size_t{1} << 20;
    return due;
  }
  static Step next_result(Compaction& round) {
    Step step = round.run();
    while (step == Step::kMore) step = round.run();
    return step;
  }
  std::string merged_segments() const { return test::read_all(file(0)) + test::read_all(file(1)); }
};

TEST_F(InterferenceTest, ARemovedCleanedFileIsNotTakenForRetention) {
  Compaction round(plan().value());
  ASSERT_EQ(next_result(round), Step::kRewritten);
  ASSERT_TRUE(fs::remove(file(round.rewritten().base_offset) + kCleanedSuffix));
  const Status placed = test::apply_step(*h.storage, *h.log, round, Compaction::Step::kRewritten);
  ASSERT_FALSE(placed);
  EXPECT_EQ(placed.error().code, ECANCELED);
}

// If a power loss took the marker, the transaction would be aborted, and the key would have neither value.
TEST_F(InterferenceTest, AValueStaysUntilTheCommitThatReplacesItIsDurable) {
  h.config.flush_messages = kFlushNever;
  h.log->set_config(h.config);
  put("last", "replacement", test::in_transaction(7, 0));
  end_transaction(7, proto::ControlType::kCommit);
  ASSERT_EQ(h.log->recovery_point(), 5);
  h.io.auto_complete = false;
  EXPECT_EQ(plan().value().end, 4);
  h.settle();
  EXPECT_EQ(plan().value().end, 4);
  h.io.auto_complete = true;
  h.settle();
  EXPECT_EQ(h.log->durable_end().offset, 6);
  EXPECT_EQ(plan().value().end, 5);
}

TEST_F(InterferenceTest, ThePlanStopsAtARemovedSegmentUntilItIsBack) {
  fs::rename(file(1), h.dir / "aside");
  EXPECT_EQ(plan().value().end, 1);
  fs::rename(h.dir / "aside", file(1));
  EXPECT_EQ(plan().value().end, 3);
}

TEST_F(InterferenceTest, CompactionContinuesOnceTheLossOfARemovedSegmentIsAccepted) {
  fs::remove(file(1));
  h.restart();
  EXPECT_FALSE(plan());
  test::write_all(file(2, ".accepted-gap"), "");
  h.restart();
  ASSERT_EQ(h.load_error, "");
  compact();
  EXPECT_EQ(h.log->compaction().clean_end(), 3);
}

TEST_F(InterferenceTest, ARoundReportsASegmentThatWasRemovedAfterPlanning) {
  Compaction round(plan().value());
  fs::remove(file(1));
  next_result(round);
  EXPECT_EQ(round.missing_end(), 2);
}

TEST_F(InterferenceTest, AFailedDirectorySyncIsReportedAndNotRetried) {
  for (const int code : {EMFILE, ENOSPC}) {
    h.io.fs.directory_sync_error = code;
    Compaction round(plan().value());
    ASSERT_EQ(next_result(round), Step::kFailed);
    EXPECT_EQ(round.directory_sync_failed(), code == ENOSPC);
  }
  h.storage->files->unsynced().note_failed_sync(h.log->directory(), -ENOSPC);
  EXPECT_FALSE(plan());
}

TEST_F(InterferenceTest, FinishingASwapDeletesOnlySegmentFiles) {
  h.stop();
  test::write_all(file(0) + kSwapSuffix, merged_segments());
  const auto kept = {".log.cut", ".log.bak", ".txnindex.unknown-version", ".accepted-gap"};
  for (const char* suffix : kept) test::write_all(file(1, suffix), "kept");
  h.start();
  ASSERT_EQ(h.load_error, "");
  EXPECT_FALSE(fs::exists(file(1)));
  for (const char* suffix : kept) EXPECT_TRUE(fs::exists(file(1, suffix))) << suffix;
}

TEST_F(InterferenceTest, ASwapWithABadCrcReplacesNothing) {
  const Values before = values();
  h.stop();
  std::string damaged = merged_segments();
  damaged[damaged.size() - 2] ^= 1;
  test::write_all(file(0) + kSwapSuffix, damaged);
  h.start();
  ASSERT_TRUE(h.load_error.contains("move all *.swap files out")) << h.load_error;
  h.crash();
  fs::remove(file(0) + kSwapSuffix);
  h.start();
  ASSERT_EQ(h.load_error, "");
  EXPECT_EQ(count_files(".log"), 4U);
  EXPECT_EQ(values(), before);
}

}  // namespace
}  // namespace pelton::storage::interference_test
