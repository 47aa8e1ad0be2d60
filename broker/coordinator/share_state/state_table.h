// StateTable holds the share partitions of one coordinator. It changes only by applying records in their log order.
//
// It belongs to that coordinator and its shard. It also knows which part of the log is still needed: a share partition
// needs its latest snapshot and the records after it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/share_state/state_ranges.h"
#include "broker/coordinator/share_state/state_records.h"
#include "reactor/base/intrusive_list.h"

namespace pelton::broker::share_state {

struct StoredState : ListHook<StoredState> {
  explicit StoredState(MemoryGauge& memory) : charge(memory) {}
  // Returns the state without its batches.
  [[nodiscard]] share::ShareState summary() const {
    return {state_epoch, leader_epoch, start_offset, delivery_complete_count};
  }

  const share::ShareKey* key = nullptr;
  int32_t state_epoch = 0;
  int32_t leader_epoch = 0;
  int64_t start_offset = -1;
  int32_t delivery_complete_count = -1;
  StateRanges ranges;

  int32_t snapshot_epoch = 0;
  int64_t create_ms = 0;
  int64_t updates = 0;  // It counts the updates since the snapshot.
  int64_t snapshot_position = -1;
  int64_t last_position = -1;
  MemoryCharge charge;
};

class StateTable {
 public:
  using States = std::map<share::ShareKey, StoredState>;

  static constexpr size_t kBytesPerRange = kNodeBytes;
  static size_t bytes_for(const share::ShareKey& key) {
    return kNodeBytes + sizeof(States::value_type) + key.group_id.size();
  }

  explicit StateTable(MemoryGauge& memory) : memory_(memory) {}

  void apply(const share::ShareKey& key, const StateRecord& record, int64_t position);
  void clear();

  [[nodiscard]] const States& states() const { return states_; }
  [[nodiscard]] const StoredState* find(const share::ShareKey& key) const;
  // Maps each topic to the number of its share partitions.
  [[nodiscard]] const std::map<Uuid, size_t>& topics() const { return topics_; }

  // Returns the share partition with the earliest snapshot, or null.
  const StoredState* oldest() { return by_snapshot_.empty() ? nullptr : &by_snapshot_.front(); }
  // Returns the position of the first record that is needed to rebuild the table.
  int64_t needed_from() { return by_snapshot_.empty() ? end_ : by_snapshot_.front().snapshot_position; }
  // Returns the position after the last record.
  [[nodiscard]] int64_t end() const { return end_; }
  // Returns the position of the last record that did more than repeat an idle state.
  [[nodiscard]] int64_t last_change() const { return last_change_; }

 private:
  void remove(const share::ShareKey& key);

  MemoryGauge& memory_;
  IntrusiveList<StoredState, StoredState> by_snapshot_;
  States states_;
  std::map<Uuid, size_t> topics_;
  int64_t end_ = 0;
  int64_t last_change_ = -1;
};

}  // namespace pelton::broker::share_state
