// Runs shards that share commit journals on one simulated disk, in a chosen order. Each shard has one log.
#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <vector>

#include "tests/sim/journal_shards.h"

namespace pelton::sim::shared_journal_test {
namespace {

using journal_shards::Node;
using journal_shards::Shards;
using Ends = std::vector<int64_t>;

TEST(SharedJournals, ALoneShardWritesInItsOwnIterationAndSendsNoMessage) {
  Shards all(3, 1);
  for (Node& node : all.nodes) {
    const uint64_t messages = node.shard.messages_sent();
    all.append(node);
    node.shard.loop().run_turn(false);
    EXPECT_EQ(node.store->counters.journal_writes, 1U);
    all.settle();
    EXPECT_EQ(node.shard.messages_sent(), messages);
  }
  EXPECT_EQ(all.lose_power(), (Ends{2, 2, 2}));
}

TEST(SharedJournals, ARoundDoesNotWaitForTheControlBlockOfAnotherShard) {
  Shards all(2, 1);
  Node& writer = all.nodes[0];
  all.append(writer);
  all.settle();
  // The next write is the one that ends the checkpoint of the idle journal. The time stops when it has started.
  const storage::Journal& journal = *writer.store->syncs->directory("/data").value()->journal;
  writer.stalled = true;
  all.run_until([&] {
    writer.shard.loop().run_turn(false);
    return journal.busy();
  });
  ASSERT_EQ(all.writes(), 1U);
  all.append(all.nodes[1]);
  all.nodes[1].shard.loop().run_turn(false);
  writer.shard.loop().run_turn(false);
  EXPECT_EQ(writer.store->counters.journal_writes, 2U);
  writer.stalled = false;
  all.settle();
  EXPECT_EQ(all.lose_power(), (Ends{2, 2}));
}

// This is the case of followers, whose shards fetch independently.
TEST(SharedJournals, UnrelatedAppendsOf192ShardsShareTheNextRound) {
  Shards all(192, storage::JournalGroups::kMaxGroups);
  all.append_to_all();
  all.settle();
  EXPECT_EQ(all.writes(), 4U);
  EXPECT_EQ(all.lose_power(), Ends(192, 2));
}

TEST(SharedJournals, GatheredEntriesWaitForTheLastShard) {
  Shards all(8, 1);
  for (const size_t id : {5U, 0U, 7U, 2U, 1U, 6U, 3U}) {
    all.nodes[id].log->gather_commit(all.append(all.nodes[id]));
    for (int i = 0; i < 4; ++i) all.step();
  }
  EXPECT_EQ(all.writes(), 0U);
  all.groups->end_gathering(all.nodes[4].shard);
  all.step();
  EXPECT_EQ(all.writes(), 1U);
  all.settle();
  EXPECT_EQ(all.writes(), 1U);
}

TEST(SharedJournals, AnUnfinishedGatheringDelaysNoOtherAppendAndEndsByItself) {
  Shards all(2, 1);
  Node& node = all.nodes[0];
  all.append(node);
  node.log->gather_commit(all.append(node));
  all.step();
  EXPECT_EQ(all.writes(), 1U);
  all.settle();
  node.log->gather_commit(all.append(node));
  all.settle();
  EXPECT_EQ(all.writes(), 2U);
}

TEST(SharedJournals, AppendsThatReuseTheOffsetsOfAFailedWriteAreNotGathered) {
  Shards all(2, 1);
  Node& node = all.nodes[0];
  node.store->tail_budget->limit = 0;
  all.disk.set_space(0);
  for (int i = 0; i < 5; ++i) node.log->gather_commit(all.append(node));
  all.run_until([&] { return node.log->next_offset() == 1; });
  all.disk.set_space(std::nullopt);
  // The first append after the suspension is synced directly.
  all.run_until([&] { return all.append(node).error == proto::ErrorCode::kNone; });
  all.settle();
  const uint64_t writes = all.writes();
  all.append(node);
  all.step();
  EXPECT_EQ(all.writes(), writes + 1);
}

TEST(SharedJournals, AStalledShardKeepsItsEntriesAndBlocksNoAppend) {
  Shards all(2, 1);
  all.append_to_all();
  all.settle();
  all.nodes[1].stalled = true;
  for (int i = 0; i < 100; ++i) {
    all.append(all.nodes[0]);
    all.run_until([&] { return Shards::durable(all.nodes[0]); });
  }
  EXPECT_LT(all.writes(), 100U) << "the ring should have filled up";
  EXPECT_EQ(all.lose_power(), (Ends{102, 2}));
}

TEST(SharedJournals, AFailedLogKeepsItsEntriesWhileAnotherShardTruncates) {
  Shards all(2, 1);
  all.append_to_all();
  all.settle();
  all.nodes[0].log->fail({EIO});
  all.nodes[1].log->truncate(1, storage::KeepCut::kUnconfirmed);
  all.settle();
  for (Node& node : all.nodes) node.store->syncs->close_journals();
  all.settle();
  EXPECT_EQ(journal_files(all.disk).size(), 1U);
  EXPECT_EQ(all.lose_power(), (Ends{2, 1}));
}

TEST(SharedJournals, TheFileStaysUntilTheLastShardHasClosed) {
  Shards all(2, 1);
  all.nodes[0].store->syncs->close_journals();
  all.append(all.nodes[1]);
  all.run_until([&] { return Shards::durable(all.nodes[1]); });
  EXPECT_EQ(all.writes(), 1U);
  EXPECT_FALSE(all.nodes[0].store->syncs->idle());
  all.nodes[1].store->syncs->close_journals();
  all.settle();
  EXPECT_TRUE(journal_files(all.disk).empty());
  EXPECT_EQ(all.lose_power(), (Ends{1, 2}));
}

// The batches are large for the ring, so lanes are refused, and shards learn late of cuts.
// With --gtest_repeat, each repetition takes the next 100 seeds.
TEST(SharedJournals, RandomStallsLoseNoDurableRecord) {
  static uint64_t seed = 0;
  for (uint64_t run = 1; run <= 100; ++run) {
    ++seed;
    SCOPED_TRACE(seed);
    Shards all(5, 1, seed);
    for (uint64_t steps = all.world.between(10, 150); steps > 0; --steps) {
      for (Node& node : all.nodes) {
        if (all.world.chance(0.15)) node.stalled = !node.stalled;
        if (all.world.chance(0.3)) all.append(node, all.world.below(200 * run));
      }
      all.step();
    }
    all.lose_power();
  }
}

}  // namespace
}  // namespace pelton::sim::shared_journal_test
