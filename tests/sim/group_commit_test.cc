// Runs heavy loads on several shards in simulated time, and checks what is durable when the disk fails or fills up.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

#include "tests/sim/journal_shards.h"
#include "tests/unit/storage/group_commits.h"

namespace pelton::sim::group_commit_test {
namespace {

using journal_shards::Shards;

bool all_durable(const std::vector<storage::Log*>& logs) {
  return std::ranges::all_of(logs, [](auto* log) { return log->durable_end().offset == log->next_offset(); });
}

TEST(GroupCommits, FailuresAndPowerLossesTakeNothingDurable) {
  uint64_t failed = 0;
  uint64_t durable = 0;
  for (uint64_t seed = 1; seed <= 200 && !HasFailure(); ++seed) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    Shards all(2, 1, seed);
    all.disk.faults.loses_page_cache = seed % 2 == 0;
    all.config.segment_bytes = 100'000;
    const std::vector<storage::Log*> logs = all.add_logs(8);
    storage::test::choose_group_commits(*all.directory->scheduler, [&](uint64_t ns) {
      all.world.advance_to(all.world.now_ns() + ns);
      return all.world.now_ns();
    });
    all.step();
    all.disk.faults.sync_error = seed % 3 == 0 ? 0.02 : 0;
    all.disk.faults.slow_work = seed % 5 == 0 ? 0.05 : 0;
    for (uint64_t step = all.world.between(5, 60); step > 0; --step) {
      all.append(*logs[all.world.below(logs.size())], storage::test::kBusyBatchBytes);
      all.step();
    }
    EXPECT_EQ(all.writes(), 0U);
    failed += std::ranges::count_if(logs, &storage::Log::failed);
    for (const storage::Log* log : logs) durable += log->durable_end().offset;
    all.disk.faults.sync_error = 0;
    all.lose_power();
  }
  EXPECT_GT(failed, 0U);
  EXPECT_GT(durable, 2000U);
}

TEST(GroupCommits, LargeRoundsGrowTheJournalByHolesThatSmallOnesFill) {
  for (const bool ends_with_small_rounds : {false, true}) {
    Shards all(1, 1, 1, {.options = {.max_bytes = uint64_t{64} << 20}, .shape = {.cached = 1}});
    const std::vector<storage::Log*> logs = all.add_logs(8);
    for (int round = 0; round < 16; ++round) {
      for (storage::Log* log : logs) all.append(*log, 60'000);
      all.run_until([&] { return all_durable(logs); });
    }
    for (int round = 0; ends_with_small_rounds && round < 200; ++round) {
      all.append(*logs[round % logs.size()], 10);
      all.run_until([&] { return all_durable(logs); });
    }
    EXPECT_GT(all.disk.file_at(journal_files(all.disk).front())->size(), uint64_t{8} << 20);
    all.lose_power();
  }
}

TEST(TailReserve, ADiskThatAnotherProgramFillsStillTakesEveryTail) {
  for (const bool stops_cleanly : {false, true}) {
    Shards all(2, 1, 1, {.options = {.max_bytes = uint64_t{4} << 20}, .shape = {.cached = 1}});
    const std::vector<storage::Log*> logs = all.add_logs(40);
    for (int round = 0; round < 30; ++round) {
      for (storage::Log* log : logs) all.append(*log, 500);
      for (int step = 0; step < 50; ++step) all.step();
    }
    ASSERT_TRUE(all_durable(logs));
    ASSERT_TRUE(std::ranges::all_of(logs, [](auto* log) { return log->file_end().offset < log->next_offset(); }));
    all.disk.set_space(0);
    if (stops_cleanly) {
      for (journal_shards::Node& node : all.nodes) node.store->syncs->close_journals();
      all.settle();
      for (const storage::Log* log : logs) EXPECT_EQ(log->synced_end().offset, log->next_offset());
      EXPECT_TRUE(journal_files(all.disk).empty());
      continue;
    }
    all.end_process();
    all.disk.crash(CrashKind::kProcessKill);
    const auto directory = storage::LogDir::open(all.nodes[0].io, {.path = "/data"});
    EXPECT_TRUE(storage::JournalReplay().replay(all.disk, "/data", {}));
    EXPECT_TRUE(journal_files(all.disk).empty()) << "no entry is postponed";
  }
}

}  // namespace
}  // namespace pelton::sim::group_commit_test
