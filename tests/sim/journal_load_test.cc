// Counts the disk operations of many logs in simulated time, on a disk whose durable writes and syncs take 1 ms.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <vector>

#include "tests/sim/journal_shards.h"

namespace pelton::sim::journal_load_test {
namespace {

constexpr uint64_t kBaseBytes = uint64_t{2} << 20;
constexpr uint64_t kStepsPerSecond = 4000;

struct Rates {
  uint64_t rounds = 0;
  uint64_t segment_syncs = 0;
  uint64_t shared_syncs = 0;
};

struct Load {
  Load(ShardId shards, size_t partitions, uint64_t grown_bytes = uint64_t{64} << 20)
      : all(shards, (shards + 3) / 4, 1,
            {.options = {.max_bytes = kBaseBytes / shards, .grown_bytes = grown_bytes},
             .shape = {.cached = 1, .sync_low_ns = kMilli, .sync_high_ns = kMilli},
             .step_ns = kSecond / kStepsPerSecond,
             .shared_sync_paths = 32}),
        logs(all.add_logs(partitions)) {}

  // Returns the operations for each second. The shared syncs are a total.
  Rates run(uint64_t seconds, uint64_t records_per_second) {
    const Rates before = totals();
    for (uint64_t step = 0, sent = 0; step < seconds * kStepsPerSecond; ++step) {
      for (; sent < step * records_per_second / kStepsPerSecond; ++sent) {
        all.append(*logs[all.world.below(logs.size())], 10);
      }
      all.step();
    }
    const Rates after = totals();
    return {(after.rounds - before.rounds) / seconds, (after.segment_syncs - before.segment_syncs) / seconds,
            after.shared_syncs - before.shared_syncs};
  }
  [[nodiscard]] Rates totals() const {
    using Counters = storage::StorageCounters;
    return {all.writes(), all.total(&Counters::syncs), all.total(&Counters::file_system_syncs)};
  }
  [[nodiscard]] uint64_t journal_bytes() const { return all.disk.file_at(journal_files(all.disk).front())->size(); }
  [[nodiscard]] int64_t waiting_records() const {
    int64_t waiting = 0;
    for (const storage::Log* log : logs) waiting += log->next_offset() - log->durable_end().offset;
    return waiting;
  }

  journal_shards::Shards all;
  std::vector<storage::Log*> logs;
};

TEST(JournalLoad, ManyNewLogsShareTheRoundsAndAreSyncedOnceInEachCheckpoint) {
  Load load(2, 300);
  // No log waits for its first sync.
  EXPECT_LE(load.run(1, 1000).segment_syncs, 200U);
  load.run(3, 1000);
  const Rates rates = load.run(6, 1000);
  EXPECT_GT(rates.segment_syncs, 0U);
  EXPECT_LE(rates.segment_syncs, 120U);
  EXPECT_EQ(rates.shared_syncs, 0U);
  EXPECT_LE(rates.rounds, 1000U);
  EXPECT_LE(load.waiting_records(), 5);
  EXPECT_GT(load.journal_bytes(), kBaseBytes);
  load.all.lose_power();
}

TEST(JournalLoad, AJournalShrinksWhenItsLoadHasEnded) {
  Load load(2, 300);
  load.run(2, 1000);
  EXPECT_GT(load.journal_bytes(), 2 * kBaseBytes);
  load.all.step_ns = 100 * kMilli;
  load.all.run_until([&] { return load.journal_bytes() <= kBaseBytes; });
  load.all.step_ns = kSecond / kStepsPerSecond;
  load.run(1, 1000);
  load.all.lose_power();
}

TEST(JournalLoad, AnExplicitSizeIsALimit) {
  Load load(2, 300, /*grown_bytes=*/0);
  load.run(3, 1000);
  EXPECT_EQ(load.journal_bytes(), kBaseBytes);
  load.all.lose_power();
}

TEST(JournalLoad, ALightLoadKeepsASmallJournal) {
  Load load(2, 300);
  load.run(3, 5);
  EXPECT_EQ(load.journal_bytes(), 256U << 10);
}

TEST(JournalLoad, SixteenShardsWriteAtMost2000RoundsEachSecond) {
  Load load(16, 160);
  load.run(1, 10'000);
  const Rates rates = load.run(1, 10'000);
  EXPECT_GT(rates.rounds, 1000U);
  EXPECT_LE(rates.rounds, 2000U);
  EXPECT_LE(rates.segment_syncs, 200U);
}

TEST(JournalLoad, TheBacklogOfAStallStaysInTheJournal) {
  Load load(2, 300);
  load.run(3, 1000);
  load.all.disk.faults.syncs_hang_until_ns = load.all.world.now_ns() + (2 * kSecond);
  load.run(2, 15'000);
  EXPECT_GT(load.waiting_records(), 25'000) << "the lanes should be full";
  EXPECT_LE(load.run(2, 1000).segment_syncs, 300U);
  EXPECT_LE(load.waiting_records(), 5);
  load.all.lose_power();
}

}  // namespace
}  // namespace pelton::sim::journal_load_test
