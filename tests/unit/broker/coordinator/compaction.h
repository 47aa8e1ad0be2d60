// Compacts the log of a coordinator under test.
#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>
#include <utility>
#include <vector>

#include "broker/coordinator/runtime/log_replay.h"
#include "tests/unit/broker/coordinator/fakes.h"

namespace pelton::broker::coordinator {

// Keeps only the last record of each key, and drops the tombstones if `drop_tombstones` is set. `log` reads `disk`,
// and the caller restarts the coordinator afterwards.
inline void compact(FakeLog& log, Disk& disk, bool drop_tombstones) {
  using Blob = std::vector<uint8_t>;
  struct Collector final : StateMachine {
    bool replay(const ReplayedRecord& record) override {
      Blob key(record.key.begin(), record.key.end());
      std::erase_if(records, [&](const auto& earlier) { return earlier.first == key; });
      records.emplace_back(key, record.value.transform([](Bytes value) { return Blob(value.begin(), value.end()); }));
      return true;
    }
    void replay_transaction_end(int64_t, bool) override {}
    void loaded() override {}
    void unloaded(ErrorCode) override {}
    std::vector<std::pair<Blob, std::optional<Blob>>> records;
  } collector;
  size_t budget = SIZE_MAX;
  LogReplay replay(log, collector);
  while (replay.step(budget) == LogReplay::Step::kMore) {
  }
  proto::BatchBuilder batch(proto::BatchOptions{});
  for (const auto& [key, value] : collector.records) {
    if (value || !drop_tombstones) batch.append(0, Bytes(key), std::optional<Bytes>(value));
  }
  disk = {};
  disk.next_offset = batch.count();
  if (batch.count() > 0) {
    ASSERT_TRUE(batch.build(disk.batches.emplace_back()));
  }
}

}  // namespace pelton::broker::coordinator
