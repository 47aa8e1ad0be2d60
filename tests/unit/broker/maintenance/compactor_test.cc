// Rounds of compaction in a whole broker.
#include <chrono>
#include <deque>
#include <string>
#include <vector>

#include "proto/records/batch_builder.h"
#include "storage/log/core/log_compaction.h"
#include "storage/log/core/log_findings.h"
#include "tests/unit/broker/faulty_disk_broker.h"

namespace pelton::broker::compactor_test {
namespace {

class CompactorTest : public ::testing::Test {
 protected:
  void SetUp() override {
    broker_.config.log_cleaner_backoff_ms = 1;
    storage::LogConfig& log = broker_.config.log_defaults;
    log.compact_policy = true;
    log.delete_policy = false;
    log.min_cleanable_dirty_ratio = 0;
    log.segment_bytes = 30'000;  // one batch of 2,000 keys
  }

  // Each batch is a segment; all but the last one are closed.
  void append(int32_t partition, int batches) {
    int64_t now_ms = broker_.server->shards()[0]->loop().wall_ms();
    for (int i = 0; i < batches; ++i) {
      proto::BatchBuilder builder;
      for (int key = 2'000 * i; key < 2'000 * (i + 1); ++key)
        builder.append(now_ms, as_bytes(std::to_string(key)), as_bytes("v"));
      std::vector<uint8_t>& batch = batches_.emplace_back();
      ASSERT_TRUE(builder.build(batch).has_value());
      auto appended = broker_.partition("t", partition).append(batch, storage::AppendOrigin::kClient, now_ms);
      ASSERT_EQ(appended.error, proto::ErrorCode::kNone);
    }
  }
  int64_t clean_end(int32_t partition) { return broker_.partition("t", partition).log().compaction().clean_end(); }

  // Rounds begin by the clock.
  template <class Done>
  void eventually(Done&& done) {
    auto end = std::chrono::steady_clock::now() + std::chrono::seconds(60);
    while (!done()) {
      ASSERT_LT(std::chrono::steady_clock::now(), end) << "nothing more happens";
      broker_.turn_until([&, turns = 0]() mutable { return done() || ++turns > 100; });
    }
  }

  // A round ends at the last stable offset, so compaction may start only when all three batches are stable.
  void start_with_three_batches(int32_t partitions) {
    broker_.config.log_cleaner_enable = false;
    broker_.start();
    broker_.create_topic("t", partitions);
    for (int32_t partition = 0; partition < partitions; ++partition) {
      append(partition, 3);
      eventually([&] { return broker_.partition("t", partition).last_stable().offset == 6'000; });
    }
    ASSERT_TRUE(broker_.stop());
    broker_.config.log_cleaner_enable = true;
    broker_.start();
  }

  std::deque<std::vector<uint8_t>> batches_;  // outlive the logs, which write them
  test::FaultyDiskBroker broker_;
};

TEST_F(CompactorTest, ALogThatCannotBeReadKeepsNoOtherBack) {
  broker_.start();
  broker_.create_topic("t", 3);  // the first and the last are of one shard
  broker_.disk.unreadable = "t-0/00000000000000000000.log";
  append(0, 2);
  // The failed round makes the verifier read the segment.
  eventually([&] { return !broker_.partition("t", 0).log().findings().damage().empty(); });
  const int failed_reads = broker_.disk.unread;
  append(2, 2);
  eventually([&] { return clean_end(2) > 0; });
  EXPECT_EQ(clean_end(0), 0);
  EXPECT_EQ(broker_.disk.unread, failed_reads) << "before a restart it is passed over";
}

TEST_F(CompactorTest, EachRoundHasTheWholeBuffer) {
  broker_.config.shards = 2;
  broker_.config.log_cleaner_dedupe_bytes = 300'000;  // 6,144 keys; half of it: 3,072
  start_with_three_batches(4);
  // The shards take turns.
  for (int32_t partition = 0; partition < 4; ++partition) {
    eventually([&] { return clean_end(partition) > 0; });
    EXPECT_EQ(clean_end(partition), 4'000);
  }
}

TEST_F(CompactorTest, ALoneRoundHasTheWholeBufferWithManyThreads) {
  broker_.config.log_cleaner_threads = 4;
  broker_.config.log_cleaner_dedupe_bytes = 300'000;
  start_with_three_batches(1);
  eventually([&] { return clean_end(0) > 0; });
  EXPECT_EQ(clean_end(0), 4'000);
}

}  // namespace
}  // namespace pelton::broker::compactor_test
