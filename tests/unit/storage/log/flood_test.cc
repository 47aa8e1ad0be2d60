// Small writes pass those of large requests, and only a real backlog shows the speed of the disk.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "storage/file/disk_scheduler.h"
#include "storage/file/write_budget.h"
#include "tests/unit/storage/log/journal_fixture.h"

namespace pelton::storage::test {
namespace {

class FloodTest : public JournalTest {
 protected:
  WriteBudget& budget() { return h.log->home()->scheduler->write_budget(); }
  void add_logs(int32_t count) {
    for (int32_t i = 1; i <= count; ++i) keep_in_memory(add_log(i));
  }
  void flood(size_t bytes) {
    for (auto& log : others) {
      log->note_bulk(
          log->append(h.batches.emplace_back(make_batch({.value_bytes = bytes})), 0, AppendOrigin::kClient, 0));
    }
    h.turn();
  }
  size_t durable_others() {
    return std::ranges::count_if(others, [](auto& log) { return log->durable_end().offset == log->next_offset(); });
  }
};

TEST_F(FloodTest, ASmallEntryPassesBulkOnes) {
  add_logs(12);
  budget().set_min_bound(16 << 10);
  h.io.holds_writes = true;
  flood(2'000);
  h.append({});
  h.turn();
  h.io.holds_writes = false;
  run();
  pass_ms(2);
  EXPECT_EQ(durable_others(), others.size());
  const auto entries = parse(read_all(journal())).entries;
  ASSERT_EQ(entries.size(), others.size() + 1);
  EXPECT_NE(entries.back().first, "t-0");
}

TEST_F(FloodTest, ASmallSyncPassesBulkOnes) {
  add_logs(40);
  h.storage->syncs->abandon_journals();
  h.io.auto_complete = false;
  flood(100'000);
  commit();
  while (h.log->durable_end().offset < h.log->next_offset()) {
    ASSERT_FALSE(h.io.started.empty());
    h.io.end(0);
    h.turn();
  }
  EXPECT_LT(durable_others(), others.size() / 2);
  h.io.auto_complete = true;
  run();
  EXPECT_EQ(durable_others(), others.size());
}

TEST_F(FloodTest, TheFirstSyncOfATopicThatBecomesSyncedIsNoMeasurement) {
  const uint64_t bound = budget().bound();
  LogConfig relaxed = h.config;
  relaxed.flush_messages = kFlushNever;
  h.log->set_config(relaxed);
  for (int i = 0; i < 20; ++i) commit({.value_bytes = 500'000});
  h.log->set_config(h.config);
  commit();
  EXPECT_EQ(h.log->durable_end().offset, h.log->next_offset());
  EXPECT_EQ(budget().bound(), bound);
}

}  // namespace
}  // namespace pelton::storage::test
