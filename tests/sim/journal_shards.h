// Shards that share commit journals on one simulated disk, and run in steps.
#pragma once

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

namespace pelton::sim::journal_shards {

inline constexpr Uuid kTopic{{1}};

struct Setup {
  storage::JournalOptions options{.max_bytes = uint64_t{64} << 10};
  SimIo::Shape shape{.sync_high_ns = 3 * kMilli};
  uint64_t step_ns = kMilli;
  size_t shared_sync_paths = 0;
};

struct Node {
  Node(ShardId id, World& world, SimDisk& disk, SimNetwork& network, Mailboxes& mailboxes, const SimIo::Shape& shape)
      : io(world, disk, network, shape), shard(id, io, mailboxes) {}

  SimIo io;
  Shard shard;
  std::unique_ptr<storage::ShardStorage> store = std::make_unique<storage::ShardStorage>(shard, 2000);
  std::unique_ptr<storage::Log> log;
  std::vector<std::unique_ptr<storage::Log>> more;
  bool stalled = false;
};

struct Shards final : storage::LogObserver {
  Shards(ShardId count, size_t max_groups, uint64_t seed = 1, const Setup& setup = {})
      : world(seed), mailboxes(count, 4), step_ns(setup.step_ns) {
    disk.faults.loses_page_cache = true;
    disk.sharing.min_paths = setup.shared_sync_paths;
    config.replicated = true;
    groups =
        std::make_shared<storage::JournalGroups>(std::vector<std::string>{"/data"}, setup.options, count, max_groups);
    for (ShardId id = 0; id < count; ++id) {
      Node& node = nodes.emplace_back(id, world, disk, network, mailboxes, setup.shape);
      if (!directory) directory = storage::LogDir::open(node.io, {.path = "/data"}).value();
      node.store->tail_budget->limit = uint64_t{16} << 20;
      node.store->syncs->use_journals(setup.options);
      node.store->syncs->share_journals(groups, node.shard);
      node.log = directory->create_log(*node.store, *this, {"t", id}, kTopic, config).value();
    }
    // The first batches are synced, or else journaled and then released, depending on when the file is ready.
    append_to_all();
    settle();
    for (int turn = 0; turn < 40; ++turn) {
      world.advance_to(world.now_ns() + (100 * kMilli));
      step();
    }
    settle();
    for (Node& node : nodes) node.store->counters = {};
  }
  ~Shards() override { end_process(); }
  Shards(const Shards&) = delete;
  Shards& operator=(const Shards&) = delete;

  void on_written() override {}
  void on_synced() override {}
  void on_suspended(SysError /*error*/) override {}
  void on_log_failed(SysError /*error*/) override {}

  // The partitions follow those that the shards have begun with. Returns all logs in their order.
  std::vector<storage::Log*> add_logs(size_t count) {
    for (size_t partition = nodes.size(); partition < count; ++partition) {
      Node& node = nodes[partition % nodes.size()];
      const storage::TopicPartition id{"t", static_cast<int32_t>(partition)};
      node.more.push_back(directory->create_log(*node.store, *this, id, kTopic, config).value());
    }
    return logs();
  }
  std::vector<storage::Log*> logs() const {
    std::vector<storage::Log*> all;
    all.reserve(nodes.size());
    for (const Node& node : nodes) all.push_back(node.log.get());
    for (size_t i = 0; i / nodes.size() < nodes[i % nodes.size()].more.size(); ++i) {
      all.push_back(nodes[i % nodes.size()].more[i / nodes.size()].get());
    }
    return all;
  }

  storage::AppendResult append(Node& node, size_t bytes = 10) { return append(*node.log, bytes); }
  storage::AppendResult append(storage::Log& log, size_t bytes) {
    batches.push_back(storage::test::keyed_batch("key", std::string(bytes, 'v'), world.wall_ms()));
    return log.append(batches.back(), 0, storage::AppendOrigin::kClient, world.wall_ms());
  }
  void append_to_all() {
    for (Node& node : nodes) append(node);
  }
  void step() {
    for (Node& node : nodes) {
      if (!node.stalled) node.shard.loop().run_turn(false);
    }
    world.advance_to(world.now_ns() + step_ns);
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
  uint64_t total(uint64_t storage::StorageCounters::* counter) const {
    uint64_t sum = 0;
    for (const Node& node : nodes) sum += node.store->counters.*counter;
    return sum;
  }
  uint64_t writes() const { return total(&storage::StorageCounters::journal_writes); }

  void end_process() {
    for (Node& node : nodes) {
      node.io.wait_in_poll(true);
      if (node.store) node.store->syncs->abandon_journals();
      node.log.reset();
      node.more.clear();
      node.store.reset();
    }
    groups.reset();
    directory.reset();
  }
  // Returns the end of each log after the recovery, which must include every record that was reported as durable.
  std::vector<int64_t> lose_power() {
    std::vector<int64_t> ends;
    for (const storage::Log* log : logs()) ends.push_back(log->durable_end().offset);
    disk.lose_power_after(0);
    end_process();
    disk.crash(CrashKind::kPowerLoss);
    EXPECT_TRUE(storage::JournalReplay().replay(disk, "/data", {}));
    EXPECT_TRUE(journal_files(disk).empty());
    directory = storage::LogDir::open(nodes[0].io, {.path = "/data"}).value();
    storage::ShardStorage store(nodes[0].shard, 100);
    for (size_t i = 0; i < ends.size(); ++i) {
      if (ends[i] == 0) continue;  // Nothing of the log was durable, so its directory may be gone.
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
  uint64_t step_ns;
  storage::LogConfig config;
  std::deque<std::vector<uint8_t>> batches;
  std::deque<Node> nodes;
  std::shared_ptr<storage::JournalGroups> groups;
  std::unique_ptr<storage::LogDir> directory;
};

}  // namespace pelton::sim::journal_shards
