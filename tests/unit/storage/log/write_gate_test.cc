#include "storage/log/write/write_gate.h"

#include <gtest/gtest.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <utility>
#include <vector>

#include "storage/file/disk_scheduler.h"
#include "storage/file/write_budget.h"
#include "tests/unit/storage/harness.h"

namespace pelton::storage::test::write_gate_test {
namespace {

constexpr uint64_t kMs = 1'000'000;
constexpr size_t kKiB = 1024;
constexpr size_t kMiB = 1024 * kKiB;

// No sync ends until the test allows it.
class WriteGateTest : public ::testing::Test {
 protected:
  void SetUp() override {
    append_to(*h.log, 10);
    pass_ms(5);
    h.io.auto_complete = false;
  }
  void TearDown() override { h.io.auto_complete = true; }

  void append_to(Log& log, size_t bytes) {
    log.append(h.batches.emplace_back(make_batch({.value_bytes = bytes})), 0, AppendOrigin::kClient, 0);
  }
  void fill() {
    while (gate().admit(0, kMiB)) append_to(*h.log, kMiB);
    h.turn();
  }
  void pass_ms(int count) {
    for (int i = 0; i < count; ++i) {
      h.io.time_ns += kMs;
      for (int turn = 0; turn < 3; ++turn) h.turn();
    }
  }
  [[nodiscard]] WriteGate& gate() const { return *h.log->write_gate(WriteClass::kLive); }
  [[nodiscard]] WriteBudget& budget() const { return h.log_dir->scheduler->write_budget(); }

  Harness h{LogConfig{}};
};

TEST_F(WriteGateTest, TheBoundCoversAllLogsOfTheDisk) {
  Observer observer;
  std::vector<std::unique_ptr<Log>> logs;
  while (logs.size() < 100 && gate().admit(0, kMiB)) {
    const TopicPartition id{"other", static_cast<int32_t>(logs.size())};
    append_to(*logs.emplace_back(*h.log_dir->create_log(*h.storage, observer, id, h.topic_id, LogConfig{})), kMiB);
    pass_ms(1);
  }
  EXPECT_EQ(logs.size() * kMiB, budget().bound());
  h.io.auto_complete = true;
  pass_ms(30);
  EXPECT_EQ(budget().unwritten_bytes(), 0U);
}

TEST_F(WriteGateTest, AWaiterIsAdmittedWhenASyncHasMadeRoom) {
  fill();
  int admitted = 0;
  WriteGate::Waiter waiter([&] { ++admitted; });
  gate().wait(0, kMiB, waiter);
  pass_ms(100);
  EXPECT_EQ(admitted, 0);
  h.io.auto_complete = true;
  pass_ms(3);
  EXPECT_EQ(admitted, 1);
  pass_ms(200);
  EXPECT_EQ(budget().unwritten_bytes(), 0U) << "bytes that never arrive do not count for long";
}

TEST_F(WriteGateTest, ASmallWriterPassesALargeOneThatWaits) {
  fill();
  WriteGate::Waiter large([] {});
  gate().wait(0, kMiB, large);
  for (int i = 0; i < 500; ++i) {
    ASSERT_TRUE(gate().admit(1, kKiB));
    pass_ms(1);
  }
  size_t bytes = 0;
  while (gate().admit(2, kKiB)) bytes += kKiB;
  EXPECT_EQ(bytes, budget().bound() / 16) << "many small batches make a large writer";
  EXPECT_TRUE(gate().admit(1, kKiB));
}

TEST_F(WriteGateTest, WritersShareTheDiskByBytes) {
  struct Writer {
    Writer(WriteGate& gate, uint64_t id, size_t batch_bytes)
        : waiter([this, &gate, id, batch_bytes] {
            bytes += batch_bytes;
            gate.wait(id, batch_bytes, waiter);
          }) {
      gate.wait(id, batch_bytes, waiter);
    }
    WriteGate::Waiter waiter;
    size_t bytes = 0;
  };
  const Writer large(gate(), 1, kMiB);
  const Writer small(gate(), 2, 16 * kKiB);
  pass_ms(100);
  EXPECT_GT(large.bytes, 10 * kMiB);
  EXPECT_NEAR(static_cast<double>(small.bytes), static_cast<double>(large.bytes), kMiB);
}

TEST_F(WriteGateTest, NobodyWaitsForAHungDisk) {
  fill();
  bool admitted = false;
  WriteGate::Waiter waiter([&] { admitted = true; });
  gate().wait(0, kMiB, waiter);
  pass_ms(2000);
  EXPECT_FALSE(admitted) << "a pause of the disk does not end the bound";
  pass_ms(1200);
  EXPECT_TRUE(admitted);
  EXPECT_TRUE(gate().admit(0, kMiB));
}

TEST_F(WriteGateTest, ALogWhoseSyncHangsDoesNotKeepTheBudgetFull) {
  fill();
  const std::deque<Started> hung = std::exchange(h.io.started, {});
  h.io.auto_complete = true;
  Observer observer;
  const std::unique_ptr<Log> healthy =
      *h.log_dir->create_log(*h.storage, observer, {"other", 0}, h.topic_id, LogConfig{});
  for (int i = 0; i < 18; ++i) {
    append_to(*healthy, 128 * kKiB);
    pass_ms(200);
  }
  EXPECT_EQ(budget().unwritten_bytes(), 0U);
  EXPECT_EQ(h.log->write_gate(WriteClass::kLive), nullptr) << "its writers get the errors of a stalled log";
  h.io.started = hung;
  pass_ms(5);
  EXPECT_NE(h.log->write_gate(WriteClass::kLive), nullptr);
}

TEST_F(WriteGateTest, AFailedOrDestroyedLogHoldsNoRoom) {
  fill();
  h.log->fail({EIO});
  EXPECT_EQ(budget().unwritten_bytes(), 0U);
  EXPECT_EQ(h.log->write_gate(WriteClass::kLive), nullptr);
  Observer observer;
  std::unique_ptr<Log> log = *h.log_dir->create_log(*h.storage, observer, {"other", 0}, h.topic_id, LogConfig{});
  append_to(*log, kMiB);
  pass_ms(1);
  EXPECT_EQ(budget().unwritten_bytes(), kMiB);
  log.reset();
  EXPECT_EQ(budget().unwritten_bytes(), 0U);
}

TEST_F(WriteGateTest, APageCacheTopicKeepsItsBurst) {
  LogConfig config;
  config.flush_messages = kFlushNever;
  h.log->set_config(config);
  append_to(*h.log, kMiB);
  pass_ms(1);
  EXPECT_EQ(budget().unwritten_bytes(), 0U);
  EXPECT_EQ(h.log->write_gate(WriteClass::kLive), nullptr);
}

}  // namespace
}  // namespace pelton::storage::test::write_gate_test
