#include <gtest/gtest.h>

#include <atomic>
#include <deque>
#include <filesystem>
#include <memory>
#include <numeric>
#include <vector>

#include "reactor/core/mailbox.h"
#include "reactor/epoll/epoll_io.h"
#include "storage/journal/journal_replay.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::test {
namespace {

TEST(JournalLane, EntriesSurviveTheEndOfTheBuffer) {
  JournalLane lane;
  std::deque<std::vector<uint8_t>> queued;
  for (size_t i = 0; i < 60; ++i) {
    std::vector<uint8_t>& entry = queued.emplace_back(kMaxJournalEntryBytes - i);
    std::iota(entry.begin(), entry.end(), static_cast<uint8_t>(i));
    std::ranges::copy(entry, lane.begin_entry());
    lane.publish(entry.size());
    if (queued.size() < kMaxJournalRoundBytes / kMaxJournalEntryBytes) continue;
    std::vector<uint8_t> taken(queued.front().size());
    lane.take(taken);
    ASSERT_TRUE(taken == queued.front()) << i;
    queued.pop_front();
  }
}

// A shard that appends a batch whenever the previous one is durable. Its loop ends when all shards have finished.
struct JournalingShard final : LogObserver {
  static constexpr int64_t kBatches = 150;

  JournalingShard(ShardId id, Mailboxes& mailboxes, std::atomic<int>& counter)
      : shard(id, *io, mailboxes), unfinished(counter) {}

  void on_written() override { store->syncs->journal_groups()->end_gathering(shard); }
  void on_synced() override {
    const int64_t end = log->next_offset();
    if (log->durable_end().offset < end || end == kBatches) return;
    batch = make_batch({.value_bytes = static_cast<size_t>(end % 5) * 1000});
    const AppendResult appended = log->append(batch, 0, AppendOrigin::kClient, 0);
    if (end % 3 == 0) log->gather_commit(appended);
  }
  void on_suspended(SysError error) override { on_log_failed(error); }
  void on_log_failed(SysError error) override {
    ADD_FAILURE() << to_string(error);
    unfinished = 0;
  }
  void poll() {
    on_synced();
    if (log->durable_end().offset == kBatches && !std::exchange(finished, true)) --unfinished;
    if (unfinished <= 0) return shard.loop().stop();
    shard.loop().timers().start(timer, shard.loop().now_ns() + 5'000'000);
  }

  std::unique_ptr<EpollIo> io = EpollIo::create().value();
  Shard shard;
  std::vector<uint8_t> batch;
  std::unique_ptr<ShardStorage> store = std::make_unique<ShardStorage>(shard, 100);
  std::unique_ptr<Log> log;
  std::atomic<int>& unfinished;
  bool finished = false;
  Timer timer = Timer::bind<&JournalingShard::poll>(this);
};

TEST(SharedJournalThreads, EveryDurableBatchIsSyncedOrInTheJournal) {
  constexpr ShardId kShards = 6;
  constexpr JournalOptions kOptions{.max_bytes = 64 << 10};
  const pelton::test::TempDir temp;
  const std::string path = temp / "data";
  const std::unique_ptr<EpollIo> io = EpollIo::create().value();
  const auto directory = LogDir::open(*io, {.path = path}).value();
  const auto probe = io->files().open(path + "/meta.properties", OpenMode::kDurableWrite);
  if (!probe) GTEST_SKIP() << "impossible here: the temporary directory does not support O_DIRECT";
  io->files().close(*probe);

  Mailboxes mailboxes(kShards, 2);
  std::atomic<int> unfinished = kShards;
  std::deque<JournalingShard> members;
  std::vector<Shard*> shards;
  auto groups = std::make_shared<JournalGroups>(std::vector{path}, kOptions, kShards, 1);
  for (ShardId id = 0; id < kShards; ++id) {
    JournalingShard& member = members.emplace_back(id, mailboxes, unfinished);
    member.store->syncs->use_journals(kOptions);
    member.store->syncs->share_journals(groups, member.shard);
    member.log = directory->create_log(*member.store, member, {"t", id}, Uuid{{1}}, {}).value();
    member.shard.loop().timers().start(member.timer, 0);
    shards.push_back(&member.shard);
  }
  groups.reset();
  std::unique_ptr<ShardThreads> threads;
  ASSERT_TRUE(ShardThreads::start(shards, false, threads));
  threads->join();

  std::map<std::string, std::string> segments;
  uint64_t rounds = 0;
  for (JournalingShard& member : members) {
    const std::string segment = path + "/t-" + std::to_string(member.shard.id()) + "/00000000000000000000.log";
    segments[segment] = read_all(segment);
    std::filesystem::resize_file(segment, member.log->synced_end().position);
    rounds += member.store->counters.journal_writes;
    member.store->syncs->abandon_journals();
    member.log.reset();
    member.store.reset();
  }
  EXPECT_GT(rounds, 0U);
  ASSERT_TRUE(JournalReplay().replay(io->files(), path, {}));
  for (const auto& [segment, written] : segments) EXPECT_TRUE(read_all(segment) == written) << segment;
}

}  // namespace
}  // namespace pelton::storage::test
