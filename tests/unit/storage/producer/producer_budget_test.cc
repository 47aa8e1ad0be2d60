#include "storage/producer/producer_budget.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdint>
#include <memory>
#include <utility>

#include "storage/log/core/active_producers.h"
#include "storage/producer/producer_table.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::producer_budget_test {
namespace {

using proto::ErrorCode;

constexpr int64_t kWindowMs = ProducerBudget::kRetryWindowMs;

std::shared_ptr<ProducerBudget> budget_for(size_t producers) {
  return std::make_shared<ProducerBudget>(producers * ProducerBudget::kBytesPerProducer);
}

// The budget holds 80 producers, so a single log is refused at 70.
struct ProducerBudgetTest : testing::Test {
  ProducerBudgetTest() {
    h.storage->producer_budget = budget;
    h.log->restart_at(0);  // The rebuilt log uses the new budget.
    h.run_truncation();
  }

  static test::BatchSpec spec(int64_t id, int64_t timestamp = 0) {
    return {.timestamp = timestamp, .producer_id = id, .producer_epoch = 0, .sequence = 0};
  }
  // Returns the number of accepted producers.
  int produce(int64_t begin, int64_t end, int64_t timestamp = 0) {
    int accepted = 0;
    for (int64_t id = begin; id < end; ++id) accepted += h.append(spec(id, timestamp)).error == ErrorCode::kNone;
    h.settle();
    return accepted;
  }
  void replicate(int64_t begin, int64_t end, int64_t timestamp, int64_t high_watermark) {
    for (int64_t id = begin; id < end; ++id) {
      auto& batch = h.batches.emplace_back(test::make_batch(spec(id, timestamp)));
      proto::set_base_offset(batch, h.log->next_offset());
      proto::set_partition_leader_epoch(batch, 0);
      ASSERT_EQ(h.log->append_replicated(batch, 0, h.io.wall_ms(), high_watermark).error, ErrorCode::kNone);
    }
    h.settle();
  }
  // Returns the number of steps.
  int expire() {
    int64_t cursor = -1;
    for (int steps = 1;; ++steps) {
      WorkBudget work(h.io, /*ends_at_random=*/false);
      WorkStep step(work);
      if (h.log->producers().expire(h.io.wall_ms(), cursor, step)) return steps;
    }
  }
  void pass_ms(int64_t ms) {
    h.io.time_ns += static_cast<uint64_t>(ms) * 1'000'000;
    h.turn();
  }

  std::shared_ptr<ProducerBudget> budget = budget_for(80);
  test::Harness h{{.segment_ms = INT64_MAX, .replicated = true}};
};

TEST_F(ProducerBudgetTest, AnOldTimestampDoesNotMakeAProducerIdle) {
  EXPECT_EQ(produce(0, 100), 70);
  pass_ms(kWindowMs - 1);
  expire();
  EXPECT_EQ(h.append(spec(100)).error, ErrorCode::kNotEnoughReplicas);
  EXPECT_TRUE(h.append(spec(0)).duplicate);
  pass_ms(1);
  expire();
  EXPECT_EQ(budget->used(), 1U) << "only the repeated batch has renewed its producer";
  pass_ms(kWindowMs);
  expire();
  EXPECT_EQ(budget->used(), 0U);
}

TEST_F(ProducerBudgetTest, ARepeatedBatchKeepsItsProducerAndARefusedOneDoesNot) {
  EXPECT_EQ(produce(0, 30), 30);
  test::BatchSpec out_of_order = spec(21);
  out_of_order.sequence = 7;
  for (int round = 0; round < 40; ++round) {
    pass_ms(30'000);
    h.log->producers().sample_idle_offset();
    expire();
    ASSERT_TRUE(h.append(spec(20)).duplicate) << round;
    if (!h.log->producers().find(21)) continue;
    EXPECT_EQ(h.append(out_of_order).error, ErrorCode::kOutOfOrderSequenceNumber);
  }
  EXPECT_EQ(budget->used(), 1U);
  EXPECT_EQ(h.log->producers().idle_offset(), 20);
}

TEST(ProducerSnapshots, ASingleNodeRecognizesFiveBatchesAfterARestart) {
  test::Harness h;
  for (int32_t sequence = 0; sequence < 5; ++sequence) {
    h.append({.producer_id = 1, .producer_epoch = 0, .sequence = sequence});
  }
  h.settle();
  h.restart();
  for (int32_t sequence = 0; sequence < 5; ++sequence) {
    const AppendResult retry = h.append({.producer_id = 1, .producer_epoch = 0, .sequence = sequence});
    EXPECT_TRUE(retry.duplicate && retry.base_offset == sequence) << sequence;
  }
}

TEST_F(ProducerBudgetTest, TimeWithoutALeaderMakesNoProducerIdle) {
  EXPECT_EQ(produce(0, 70), 70);
  pass_ms(kWindowMs - 1);
  h.log->producers().pause(true);
  size_t quota = SIZE_MAX;
  for (int round = 0; round < 10; ++round) {
    pass_ms(kWindowMs);
    h.log->producers().sample_idle_offset();
    h.log->producers().evict(INT64_MAX, quota);
    expire();
  }
  pass_ms(kWindowMs);
  h.log->producers().pause(false);
  expire();
  EXPECT_EQ(budget->used(), 70U);
  EXPECT_EQ(h.log->producers().idle_offset(), 0);
  pass_ms(1);
  expire();
  EXPECT_EQ(budget->used(), 0U);
}

TEST_F(ProducerBudgetTest, ALargeTableExpiresInSteps) {
  constexpr int64_t kProducers = WorkBudget::kMaxUnits + 100;
  replicate(0, kProducers, /*timestamp=*/0, /*high_watermark=*/0);
  EXPECT_GT(expire(), 1);
  EXPECT_EQ(budget->used(), size_t{kProducers});
  pass_ms(kWindowMs);
  EXPECT_GT(expire(), 1);
  EXPECT_EQ(budget->used(), 0U);
}

TEST_F(ProducerBudgetTest, AFutureTimestampDoesNotProtectAnIdleProducer) {
  EXPECT_EQ(produce(0, 70, h.io.wall_ms() + 10 * kWindowMs), 70);
  pass_ms(kWindowMs);
  EXPECT_EQ(h.append({.producer_id = 0, .producer_epoch = 0, .sequence = 1}).error, ErrorCode::kNone);
  EXPECT_EQ(produce(100, 200), 69);
  EXPECT_TRUE(h.log->producers().find(0));
}

TEST_F(ProducerBudgetTest, AnOpenTransactionStaysUntilItHasEndedAndIsIdle) {
  h.append({.producer_id = 0, .producer_epoch = 0, .sequence = 0, .transactional = true});
  pass_ms(kWindowMs);
  EXPECT_EQ(produce(100, 200), 69);
  for (const int64_t id : {0, 1}) {
    auto marker = test::make_marker(id, 0, proto::ControlType::kAbort, 0);
    EXPECT_EQ(h.append_bytes(std::move(marker), 0, AppendOrigin::kCoordinator).error, ErrorCode::kNone);
  }
  EXPECT_TRUE(h.log->producers().find(0));
  EXPECT_EQ(budget->used(), 70U);
  pass_ms(kWindowMs);
  EXPECT_EQ(produce(200, 300), 70);
}

TEST_F(ProducerBudgetTest, AFollowerKeepsRecentProducersBeyondItsBudget) {
  replicate(0, 200, h.io.wall_ms() - kWindowMs, /*high_watermark=*/0);
  size_t quota = 1'000;
  h.log->producers().evict(INT64_MAX, quota);
  EXPECT_EQ(budget->used(), 200U);
  pass_ms(kWindowMs);
  h.log->producers().evict(INT64_MAX, quota);
  EXPECT_EQ(budget->used(), 55U);
  EXPECT_TRUE(h.log->producers().find(145));
}

TEST_F(ProducerBudgetTest, AReplayKeepsMoreBackdatedProducersThanALeaderAdmits) {
  replicate(0, 501, h.io.wall_ms() - kWindowMs, INT64_MAX);
  EXPECT_EQ(h.log->producers().count(), 501U);
  EXPECT_LE(budget->used(), 70U);
  h.log->truncate(500);  // It scans the segment again.
  h.run_truncation();
  size_t quota = SIZE_MAX;
  h.log->producers().evict(INT64_MAX, quota);
  EXPECT_EQ(produce(1'000, 1'100, h.io.wall_ms()), 70) << "only new producers count for the admission";
  for (int64_t id = 0; id < 500; ++id) ASSERT_TRUE(h.append(spec(id)).duplicate) << id;
  pass_ms(kWindowMs);
  h.log->producers().evict(INT64_MAX, quota);
  EXPECT_EQ(budget->used(), 55U);
}

TEST_F(ProducerBudgetTest, ATruncationDoesNotCountItsProducersTwice) {
  EXPECT_EQ(produce(0, 70), 70);
  h.log->truncate(69);
  h.run_truncation();
  EXPECT_EQ(budget->used(), 69U);
  h.crash();
  EXPECT_EQ(budget->used(), 0U);
}

TEST(ProducerBudget, TheFullestLogsAreRefusedFirst) {
  const auto budget = budget_for(8'000);
  ProducerCharge first(budget);
  ProducerCharge second(budget);
  first.set(5'000);
  second.set(2'000);
  EXPECT_FALSE(budget->admits(5'000));
  EXPECT_TRUE(budget->admits(2'000));
  second.set(2'500);
  EXPECT_FALSE(budget->admits(2'500));
  EXPECT_TRUE(budget->admits(500));
  second.set(20'000);
  EXPECT_FALSE(budget->admits(ProducerBudget::kGuaranteedPerLog));
  EXPECT_TRUE(budget->admits(ProducerBudget::kGuaranteedPerLog - 1));
  EXPECT_FALSE(ProducerBudget().admits(ProducerBudget::kMaxPerLog));
}

TEST_F(ProducerBudgetTest, APackedProducerContinuesItsSequenceAlthoughTheBudgetIsFull) {
  replicate(0, 500, /*timestamp=*/0, INT64_MAX);
  ASSERT_TRUE(h.log->producers().map().packed().find(0));
  EXPECT_EQ(produce(1'000, 1'100), 70);
  pass_ms(kWindowMs - 1);
  EXPECT_EQ(h.append({.producer_id = 0, .producer_epoch = 0, .sequence = 2}).error,
            ErrorCode::kOutOfOrderSequenceNumber);
  EXPECT_EQ(h.append({.producer_id = 0, .producer_epoch = 0, .sequence = 1}).error, ErrorCode::kNone);
  expire();
  EXPECT_EQ(h.log->producers().count(), 570U);
  pass_ms(1);
  expire();
  EXPECT_EQ(h.log->producers().count(), 1U);
  EXPECT_TRUE(h.append(spec(0)).duplicate);
}

TEST_F(ProducerBudgetTest, AReplayNeverPacksAnOpenTransaction) {
  h.append({.producer_id = 0, .producer_epoch = 0, .sequence = 0, .transactional = true});
  replicate(1, 500, /*timestamp=*/0, INT64_MAX);
  EXPECT_EQ(h.log->producers().in_transaction().size(), 1U);
  pass_ms(kWindowMs);
  expire();
  EXPECT_EQ(h.log->producers().count(), 1U);
}

TEST(ProducerBudget, AReplayForgetsNobodyHoweverManyProducersFollow) {
  const auto budget = std::make_shared<ProducerBudget>();
  ProducerTable table;
  table.join(budget);
  table.set_clock({.wall_ms = 1'000 * kWindowMs, .expiration_ms = kWindowMs, .source = BatchSource::kCatchUp});
  int64_t id = 0;
  for (; std::cmp_less(id, ProducerBudget::kMaxPerLog + 10); ++id) table.write(id).last_timestamp = 0;
  EXPECT_EQ(table.size(), ProducerBudget::kMaxPerLog + 10);
  EXPECT_TRUE(table.find(0));
  EXPECT_EQ(table.map().node_count(), ProducerTable::kMaxIdle);
  EXPECT_TRUE(table.admit(id));
}

TEST(ProducerBudget, AFollowerThatNeverCatchesUpKeepsTwoRetryWindowsAtMost) {
  ProducerTable table;
  table.join(budget_for(80));
  for (int64_t second = 0; second < 3'000; ++second) {
    table.set_clock({.now_ms = second * 1'000, .source = BatchSource::kCatchUp});
    table.write(second);
    ASSERT_LE(table.size(), 600U);
    ASSERT_TRUE(table.find(std::max<int64_t>(second - 299, 0)));
  }
}

TEST(ProducerBudget, ARollbackReachesPackedProducers) {
  ProducerTable table;
  table.join(budget_for(80));
  table.set_clock({.source = BatchSource::kCatchUp});
  for (int64_t id = 0; id < 200; ++id) table.write(id).last_timestamp = 5;
  ASSERT_TRUE(table.map().packed().find(1));
  table.erase(0);
  table.put(1, ProducerEntry());
  EXPECT_FALSE(table.find(0));
  EXPECT_EQ(table.find(1).value_or(ProducerEntry()).last_timestamp, -1);
  EXPECT_EQ(table.size(), 199U);
}

TEST(ProducerBudget, TheLimitOfIdleProducersSparesRecentOnes) {
  ProducerTable table;
  table.join(std::make_shared<ProducerBudget>());
  int64_t id = 0;
  while (std::cmp_less(id, ProducerTable::kMaxIdle + 10)) table.write(id++);
  EXPECT_TRUE(table.find(0));
  table.set_clock({.now_ms = kWindowMs});
  for (int i = 0; i < 20; ++i) table.write(id++);
  EXPECT_EQ(table.size(), ProducerTable::kMaxIdle);
}

}  // namespace
}  // namespace pelton::storage::producer_budget_test
