// Runs shards that share commit journals on one simulated disk, in a chosen order. Each shard has one log.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "reactor/core/mailbox.h"
#include "storage/dir/log_dir.h"
#include "storage/journal/journal_replay.h"
#include "storage/log/write/sync_queue.h"
#include "tests/sim/broker_process.h"
#include "tests/sim/world/sim_io.h"
#include "tests/unit/storage/compaction/keyed_log.h"

namespace pelton::sim::shared_journal_test {
namespace {

constexpr storage::JournalOptions kOptions{.max_bytes = uint64_t{64} << 10};
constexpr Uuid kTopic{{1}};

struct Node {
  Node(ShardId id, World& world, SimDisk& disk, SimNetwork& network, Mailboxes& mailboxes)
      : io(world, disk, network, {.sync_high_ns = 3 * kMilli}), shard(id, io, mailboxes) {}

  SimIo io;
  Shard shard;
  std::unique_ptr<storage::ShardStorage> store = std::make_unique<storage::ShardStorage>(shard, 100);
  std::unique_ptr<storage::Log> log;
  bool stalled = false;
};

struct Shards final : storage::LogObserver {
  Shards(ShardId count, size_t max_groups, uint64_t seed = 1) : world(seed), mailboxes(count, 4) {
    disk.faults.loses_page_cache = true;
    config.replicated = true;
    groups = std::make_shared<storage::JournalGroups>(std::vector<std::string>{"/data"}, kOptions, count, max_groups);
    for (ShardId id = 0; id < count; ++id) {
      Node& node = nodes.emplace_back(id, world, disk, network, mailboxes);
      if (!directory) directory = storage::LogDir::open(node.io, {.path = "/data"}).value();
      node.store->syncs->use_journals(kOptions);
      node.store->syncs->share_journals(groups, node.shard);
      node.log = directory->create_log(*node.store, *this, {"t", id}, kTopic, config).value();
    }
    append_to_all();
    settle();
  }
  ~Shards() override { end_process(); }
  Shards(const Shards&) = delete;
  Shards& operator=(const Shards&) = delete;

  void on_written() override {}
  void on_synced() override {}
  void on_suspended(SysError /*error*/) override {}
  void on_log_failed(SysError /*error*/) override {}

  storage::AppendResult append(Node& node, size_t bytes = 10) {
    batches.push_back(storage::test::keyed_batch("key", std::string(bytes, 'v'), world.wall_ms()));
    return node.log->append(batches.back(), 0, storage::AppendOrigin::kClient, world.wall_ms());
  }
  void append_to_all() {
    for (Node& node : nodes) append(node);
  }
  void step() {
    for (Node& node : nodes) {
      if (!node.stalled) node.shard.loop().run_turn(false);
    }
    world.advance_to(world.now_ns() + kMilli);
    while (world.fire_due()) {
    }
  }
  template <class Done>
  void run_until(Done done) {
    for (int turn = 0; !done(); ++turn) {
      ASSERT_LT(turn, 20'000);
      step();
    }
  }
  static bool durable(const Node& node) {
    const storage::Log& log = *node.log;
    return log.failed() || (!log.truncating() && log.durable_end().offset == log.next_offset());
  }
  void settle() {
    run_until([&] { return std::ranges::all_of(nodes, [](Node& n) { return durable(n) && n.store->syncs->idle(); }); });
  }
  uint64_t writes() const {
    uint64_t sum = 0;
    for (const Node& node : nodes) sum += node.store->counters.journal_writes;
    return sum;
  }

  void end_process() {
    for (Node& node : nodes) {
      node.io.wait_in_poll(true);
      if (node.store) node.store->syncs->abandon_journals();
      node.log.reset();
      node.store.reset();
    }
    groups.reset();
    directory.reset();
  }
  // Returns the end of each log after the recovery, which must include every record that was reported as durable.
  std::vector<int64_t> lose_power() {
    std::vector<int64_t> ends(nodes.size());
    std::ranges::transform(nodes, ends.begin(), [](const Node& node) { return node.log->durable_end().offset; });
    disk.lose_power_after(0);
    end_process();
    disk.crash(CrashKind::kPowerLoss);
    EXPECT_TRUE(storage::JournalReplay().replay(disk, "/data", {}));
    EXPECT_TRUE(journal_files(disk).empty());
    directory = storage::LogDir::open(nodes[0].io, {.path = "/data"}).value();
    storage::ShardStorage store(nodes[0].shard, 100);
    for (size_t i = 0; i < ends.size(); ++i) {
      const auto log = directory->load_log(store, *this, {"t", static_cast<int32_t>(i)}, config).value();
      EXPECT_GE(log->next_offset(), ends[i]) << "partition " << i;
      ends[i] = log->next_offset();
    }
    return ends;
  }

  World world;
  SimDisk disk{world};
  SimNetwork network{world};
  Mailboxes mailboxes;
  storage::LogConfig config;
  std::deque<std::vector<uint8_t>> batches;
  std::deque<Node> nodes;
  std::shared_ptr<storage::JournalGroups> groups;
  std::unique_ptr<storage::LogDir> directory;
};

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
  Shards all(192, 4);
  all.append_to_all();
  all.settle();
  EXPECT_EQ(all.writes(), 8U);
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
