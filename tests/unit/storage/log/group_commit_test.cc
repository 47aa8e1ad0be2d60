// Busy logs that have left the journal are written back together, and each one's own sync decides.
#include <gtest/gtest.h>

#include <algorithm>
#include <cerrno>
#include <cstddef>
#include <cstdint>

#include "tests/unit/storage/group_commits.h"
#include "tests/unit/storage/log/journal_fixture.h"

namespace pelton::storage::test {
namespace {

class GroupCommit : public JournalTest {
 protected:
  static constexpr size_t kLogs = 3;

  void SetUp() override {
    JournalTest::SetUp();
    for (size_t i = 1; i <= kLogs; ++i) add_log(static_cast<int32_t>(i));
    choose_group_commits(*h.log->home()->scheduler, [this](uint64_t ns) { return h.io.time_ns += ns; });
    run();
    h.io.fs.writebacks.clear();
    h.io.auto_complete = false;
  }
  void TearDown() override {
    h.io.holds_tasks = false;
    JournalTest::TearDown();
  }

  void produce(Log& log) {
    log.append(h.batches.emplace_back(make_batch({.value_bytes = kBusyBatchBytes})), 0, AppendOrigin::kClient, 0);
  }
  void request(bool pipelined = false) {
    for (auto& log : others) produce(*log);
    if (pipelined) others.front()->note_pipelined();
    run();
  }
  void end_syncs() {
    while (!h.io.started.empty()) h.io.end(0);
    run();
  }
  size_t durable_up_to(int64_t offset) {
    return std::ranges::count_if(others, [&](auto& log) { return log->durable_end().offset >= offset; });
  }
};

TEST_F(GroupCommit, AllLogsAreWrittenBackBeforeTheirSyncsRunTogether) {
  h.io.holds_tasks = true;
  request();
  EXPECT_TRUE(h.io.started.empty());
  h.io.holds_tasks = false;
  run();
  EXPECT_EQ(h.io.fs.writebacks.size(), kLogs);
  ASSERT_EQ(h.io.started.size(), kLogs);
  EXPECT_EQ(durable_up_to(2), 0U);
  h.io.end(0);
  h.io.end(-EIO);
  end_syncs();
  EXPECT_EQ(durable_up_to(2), kLogs - 1);
  EXPECT_TRUE(others[1]->failed());
  EXPECT_EQ(live_entries(), 0U);
}

TEST_F(GroupCommit, ASmallWriterStaysInTheJournal) {
  request();
  commit();
  EXPECT_EQ(h.log->durable_end().offset, 2);
  EXPECT_EQ(live_entries(), 1U);
}

TEST_F(GroupCommit, LaterBatchesWaitForTheCommitAndShareTheNext) {
  request();
  request();
  request();
  EXPECT_EQ(others[0]->written_end().offset, 2);
  end_syncs();
  EXPECT_EQ(h.io.started.size(), kLogs);
  end_syncs();
  EXPECT_EQ(durable_up_to(4), kLogs);
}

TEST_F(GroupCommit, ABatchThatIsAcknowledgedEarlyDoesNotWait) {
  request();
  produce(*others[0]);
  others[0]->write_to_file(3);
  run();
  EXPECT_EQ(others[0]->file_end().offset, 3);
}

TEST_F(GroupCommit, AFailedWritebackFailsItsLogAlone) {
  h.io.fs.writeback_error = ENOSPC;
  request();
  EXPECT_EQ(h.io.started.size(), kLogs - 1);
  end_syncs();
  EXPECT_TRUE(others[0]->failed());
  EXPECT_TRUE(others[0]->sync_has_failed());
  EXPECT_EQ(durable_up_to(2), kLogs - 1);
}

TEST_F(GroupCommit, AWritebackThatHangsDelaysOnlyItsOwnSync) {
  h.io.holds_tasks = true;
  request();
  ASSERT_EQ(h.io.tasks.size(), 1U);
  h.io.fs.in_write_back = [&] {
    pass_ms(101);
    EXPECT_EQ(h.io.started.size(), kLogs - 1);
    end_syncs();
    EXPECT_EQ(durable_up_to(2), kLogs - 1);
    h.io.fs.writeback_error = EIO;
  };
  h.io.end_task();
  run();
  EXPECT_EQ(h.io.fs.writebacks.size(), 1U) << "no call follows on a file whose sync has started";
  EXPECT_TRUE(others[0]->failed());
  EXPECT_EQ(others[0]->durable_end().offset, 1);
}

TEST_F(GroupCommit, ASyncThatHangsDelaysTheNextCommitOnce) {
  request();
  const Started hung = h.io.started.front();
  h.io.started.pop_front();
  end_syncs();
  request();
  EXPECT_TRUE(h.io.started.empty());
  pass_ms(101);
  EXPECT_EQ(others[0]->written_end().offset, 3);
  end_syncs();
  request();
  end_syncs();
  EXPECT_EQ(durable_up_to(4), kLogs - 1);
  h.io.started.push_back(hung);
}

TEST_F(GroupCommit, ALogMayBeDestroyedDuringTheWriteback) {
  h.io.holds_tasks = true;
  request();
  others.erase(others.begin());
  h.io.holds_tasks = false;
  run();
  end_syncs();
  EXPECT_EQ(durable_up_to(2), kLogs - 1);
}

TEST_F(GroupCommit, ASplitWindowIsJoined) {
  request(/*pipelined=*/true);
  request(/*pipelined=*/true);
  pass_ms(8);
  end_syncs();
  EXPECT_TRUE(h.io.started.empty());
  request(/*pipelined=*/true);
  end_syncs();
  EXPECT_EQ(durable_up_to(4), kLogs);
}

TEST_F(GroupCommit, AWindowIsAwaitedForAQuarterOfACommit) {
  request(/*pipelined=*/true);
  request(/*pipelined=*/true);
  pass_ms(8);
  end_syncs();
  pass_ms(2);
  EXPECT_EQ(h.io.started.size(), kLogs);
}

TEST_F(GroupCommit, ProducersWithOneRequestInFlightAreNotAwaited) {
  request();
  request();
  pass_ms(8);
  end_syncs();
  EXPECT_EQ(h.io.started.size(), kLogs);
}

}  // namespace
}  // namespace pelton::storage::test
