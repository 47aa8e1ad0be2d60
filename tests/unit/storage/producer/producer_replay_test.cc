#include <gtest/gtest.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <vector>

#include "storage/log/core/active_producers.h"
#include "storage/producer/idle_offset.h"
#include "storage/producer/producer_budget.h"
#include "storage/producer/producer_snapshot.h"
#include "storage/producer/producer_state.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::producer_replay_test {
namespace {

using proto::ErrorCode;

constexpr int64_t kMinuteMs = 60'000;
constexpr int64_t kDayMs = kMinuteMs * 60 * 24;
constexpr int64_t kHistory = 5 * kDayMs / kMinuteMs;  // Five days have one new producer each minute.
constexpr size_t kLimit = 800;
constexpr size_t kBudgetBytes = kLimit * ProducerBudget::kBytesPerProducer;

test::BatchSpec first_batch(int64_t id, int64_t timestamp = 0) {
  return {.timestamp = timestamp, .producer_id = id, .producer_epoch = 0, .sequence = 0};
}

// The log has no budget until its first restart.
struct ProducerReplayTest : testing::Test {
  // The timestamps rise by `step_ms`, and end at `last_ms`.
  void produce(int64_t begin, int64_t end, int64_t last_ms, int64_t step_ms) {
    written_ms = h.io.wall_ms();
    for (int64_t id = begin; id < end; ++id) {
      ASSERT_EQ(h.append(first_batch(id, last_ms - ((end - 1 - id) * step_ms))).error, ErrorCode::kNone);
      if (id % 500 == 0) h.settle();
    }
    h.settle();
  }
  void pass_ms(int64_t ms) {
    h.io.time_ns += static_cast<uint64_t>(ms) * 1'000'000;
    h.turn();
  }
  // Lets the broker run until all that it has written is below the idle offset.
  void pass_retry_window() {
    for (size_t step = 0; step <= IdleOffset::kSteps; ++step) {
      h.log->producers().sample_idle_offset();
      pass_ms(kMinuteMs);
    }
  }
  void restart(bool clean, int64_t outage_ms = 0) {
    if (clean) h.log->close().value();
    const PartitionCheckpoint line{.id = h.id,
                                   .recovery_point = h.log->recovery_point(),
                                   .high_watermark = h.log->written_end().offset,
                                   .topic_id = h.topic_id,
                                   .idle_offset = h.log->producers().idle_offset()};
    test::write_checkpoints(*h.log_dir, {line}).value();
    if (clean) h.log_dir->mark_clean_shutdown().value();
    h.crash();
    const std::chrono::sys_time<std::chrono::milliseconds> written{std::chrono::milliseconds(written_ms)};
    std::filesystem::last_write_time(h.partition("00000000000000000000.log"),
                                     std::chrono::file_clock::from_sys(written));
    h.io.time_ns += static_cast<uint64_t>(outage_ms) * 1'000'000;
    start();
  }
  void start() {
    h.loop = std::make_unique<Loop>(h.io);
    h.storage = std::make_unique<ShardStorage>(*h.loop, 100);
    h.storage->producer_budget = budget = std::make_shared<ProducerBudget>(kBudgetBytes);
    h.log_dir = LogDir::open(h.io, {.path = h.dir / "data"}).value();
    h.log = h.log_dir->load_log(*h.storage, h.observer, h.id, h.config).value();
    h.log_dir->all_loaded();
    h.turn();
  }
  // Returns how many of these producers have their retry recognized after the broker has evicted all that it may.
  int64_t recognized(int64_t begin, int64_t end) {
    size_t quota = SIZE_MAX;
    h.log->producers().evict(INT64_MAX, quota);
    int64_t count = 0;
    for (int64_t id = begin; id < end; ++id) count += h.append(first_batch(id)).duplicate ? 1 : 0;
    h.settle();
    return count;
  }
  [[nodiscard]] size_t used_bytes() const { return budget->used() * ProducerBudget::kBytesPerProducer; }

  std::shared_ptr<ProducerBudget> budget;
  int64_t written_ms = 0;  // The segment gets this modification time, because the test has its own clock.
  test::Harness h{{.segment_ms = INT64_MAX, .replicated = true}};
};

struct ProducerRestartTest : ProducerReplayTest, testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(CleanOrNot, ProducerRestartTest, testing::Bool());

TEST_P(ProducerRestartTest, FiveDaysOfProducersFitAndRefuseNobody) {
  produce(0, kHistory - 6, h.io.wall_ms(), kMinuteMs);
  pass_retry_window();
  produce(kHistory - 6, kHistory, h.io.wall_ms(), 0);
  restart(GetParam());
  EXPECT_LT(used_bytes(), kBudgetBytes * 7 / 8);
  EXPECT_TRUE(budget->admits(ProducerBudget::kGuaranteedPerLog));
  produce(kHistory, kHistory + 300, h.io.wall_ms(), 0);
  EXPECT_EQ(recognized(kHistory - 6, kHistory + 300), 306);
  EXPECT_EQ(h.log->producers().count(), 550U);
}

TEST_P(ProducerRestartTest, WithoutAnIdleOffsetAllProducersStayAndRefuseNobody) {
  produce(0, 2'000, h.io.wall_ms(), kMinuteMs);
  for (int restarts = 0; restarts < 2; ++restarts) {
    restart(GetParam(), 30 * kDayMs);
    EXPECT_LE(used_bytes(), kBudgetBytes * 7 / 8);
  }
  produce(2'000, 2'300, h.io.wall_ms(), 0);
  EXPECT_EQ(recognized(0, 2'300), 2'300);
  pass_ms(ProducerBudget::kRetryWindowMs);
  size_t quota = SIZE_MAX;
  h.log->producers().evict(INT64_MAX, quota);
  EXPECT_LT(used_bytes(), kBudgetBytes * 3 / 4);
}

TEST_P(ProducerRestartTest, HostileTimestampsAndOpenTransactionsSurviveHistoryAndLongOutages) {
  const int64_t now_ms = h.io.wall_ms();
  constexpr int64_t kOpen = 1'000'000;
  h.append({.timestamp = 0, .producer_id = kOpen, .producer_epoch = 0, .sequence = 0, .transactional = true});
  produce(kOpen + 1, kOpen + 2, now_ms + (10 * kDayMs), 0);
  produce(0, kHistory, now_ms - (60 * kMinuteMs), kMinuteMs);
  pass_retry_window();
  produce(kHistory, kHistory + 100, 0, 0);
  produce(kHistory + 100, kHistory + 200, now_ms + kDayMs, kMinuteMs);
  produce(kHistory + 200, kHistory + 300, now_ms - kDayMs, kMinuteMs);
  produce(kHistory + 300, kHistory + 301, now_ms, 0);
  for (int restarts = 0; restarts < 2; ++restarts) {
    restart(GetParam(), 30 * kDayMs);
    EXPECT_LT(used_bytes(), kBudgetBytes * 7 / 8);
    EXPECT_EQ(recognized(kHistory, kHistory + 301), 301);
    EXPECT_EQ(h.log->producers().in_transaction().size(), 1U);
  }
}

TEST_P(ProducerRestartTest, TheIdleOffsetOverrulesAllTimestamps) {
  produce(0, 2'000, 0, 0);
  for (size_t step = 0; step <= IdleOffset::kSteps; ++step) {
    EXPECT_EQ(h.log->producers().idle_offset(), 0);
    h.log->producers().sample_idle_offset();
    pass_ms(kMinuteMs);
  }
  // These exceed the budget, and look like a week of history.
  produce(2'000, 3'000, h.io.wall_ms(), 10 * kMinuteMs);
  for (int restarts = 0; restarts < 2; ++restarts) {
    restart(GetParam(), 30 * kDayMs);
    EXPECT_EQ(h.log->producers().idle_offset(), 2'000);
    EXPECT_EQ(h.log->producers().count(), 1'000U);
    EXPECT_EQ(recognized(2'000, 3'000), 1'000);
  }
  h.log->truncate(2'100);
  h.run_truncation();
  EXPECT_EQ(budget->used(), 100U);
  h.log->truncate(1'000);
  h.run_truncation();
  EXPECT_EQ(h.log->producers().idle_offset(), 1'000);
}

TEST_F(ProducerReplayTest, AnIdleOffsetFromBeforeADowngradeIsIgnored) {
  produce(0, 100, 0, 0);
  pass_retry_window();
  restart(/*clean=*/true);
  ASSERT_EQ(h.log->producers().idle_offset(), 100);
  h.crash();
  const std::filesystem::path file = h.dir / "data/idle-offset-checkpoint";
  std::filesystem::last_write_time(file, std::filesystem::last_write_time(file) - std::chrono::hours(1));
  start();
  EXPECT_EQ(h.log->producers().idle_offset(), 0);
}

TEST(ProducerReplay, LogsThatReplayAtOnceShareTheBudget) {
  const auto budget = std::make_shared<ProducerBudget>(10 * kBudgetBytes);
  std::vector<ProducerState> logs(5);
  const auto replay = [](ProducerState& log, int64_t id) {
    std::vector<uint8_t> batch = test::make_batch(first_batch(id, id * kMinuteMs));
    proto::set_base_offset(batch, id);
    log.apply(proto::BatchView(batch), {});
  };
  for (ProducerState& log : logs) {
    log.table().join(budget);
    const int64_t idle_offset = &log == logs.data() ? 0 : kHistory - 6;
    log.table().set_clock({.source = BatchSource::kDisk, .idle_offset = idle_offset});
  }
  size_t peak = 0;
  for (int64_t id = 0; id < kHistory; ++id) {
    for (size_t i = 1; i < logs.size(); ++i) replay(logs[i], id);
    peak = std::max(peak, budget->used());
  }
  for (int64_t id = 0; id < 150; ++id) replay(logs[0], id);
  EXPECT_LE(peak, budget->limit());
  EXPECT_EQ(logs[0].size(), 150U);
  const size_t charged =
      logs[0].map().node_count() + (logs[0].map().packed().bytes() / ProducerBudget::kBytesPerProducer);
  EXPECT_EQ(budget->used(), charged + (budget->limit() * 7 / 8) - 1) << "the newest producers stay while they fit";
}

TEST(ProducerReplay, ALargeSnapshotIsDecodedInPackedFormAndLosesNobody) {
  constexpr int64_t kCount = ProducerTable::kMaxIdle + 1'000;
  ProducerState written;
  for (int64_t id = 0; id < kCount; ++id) {
    ProducerEntry entry;
    entry.add({.last_sequence = 0, .last_offset = id, .timestamp = 0});
    if (id == 0) entry.transaction_first_offset = 0;
    written.put(id, entry);
  }
  ProducerState state = decode_producer_snapshot(encode_producer_snapshot(written)).value_or(ProducerState());
  // An upload continues from such a state.
  std::vector<uint8_t> batch = test::make_batch(first_batch(kCount));
  proto::set_base_offset(batch, kCount);
  state.apply(proto::BatchView(batch), {});
  EXPECT_EQ(state.size(), size_t{kCount + 1});
  EXPECT_EQ(state.map().node_count(), ProducerTable::kMaxIdle);
  EXPECT_TRUE(state.first_open_transaction());
  EXPECT_FALSE(state.map().packed().find(0));
}

TEST_F(ProducerReplayTest, ANewReplicaAdoptsItsLeadersIdleOffset) {
  constexpr int64_t kIdle = kHistory - 600;
  restart(/*clean=*/true);
  size_t peak = 0;
  for (int64_t id = 0; id < kHistory; ++id) {
    // The history has one timestamp, and a backfill follows it.
    const int64_t timestamp = h.io.wall_ms() - ((kHistory - std::max(id, kIdle)) * kMinuteMs);
    auto& batch = h.batches.emplace_back(test::make_batch(first_batch(id, timestamp)));
    proto::set_base_offset(batch, id);
    proto::set_partition_leader_epoch(batch, 0);
    const int64_t idle_offset = id >= 100 && id < kIdle ? kIdle : 0;  // The first leader has none.
    ASSERT_EQ(h.log->append_replicated(batch, 0, h.io.wall_ms(), kHistory, idle_offset).error, ErrorCode::kNone);
    peak = std::max(peak, budget->used());
    ASSERT_LE(h.log->producers().idle_offset(), id + 1);
    if (id % 500 == 0) h.settle();
  }
  h.settle();
  EXPECT_LE(peak, kLimit * 7 / 8);
  EXPECT_EQ(recognized(kIdle, kHistory), 600);
  EXPECT_EQ(h.log->producers().count(), 600U);
}

TEST(IdleOffset, AnOutageCountsAsOneStep) {
  IdleOffset idle;
  int64_t second = 1;
  for (; second <= 1'000; ++second) idle.sample(second, second * 1'000);
  for (; second <= 2'000; ++second) {
    idle.sample(second, kDayMs + (second * 1'000));
    ASSERT_LE(idle.offset(), second - 300);
    ASSERT_GE(idle.offset(), second - 400);
  }
}

}  // namespace
}  // namespace pelton::storage::producer_replay_test
