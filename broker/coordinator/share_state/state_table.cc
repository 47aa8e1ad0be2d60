#include "broker/coordinator/share_state/state_table.h"

#include <algorithm>

namespace pelton::broker::share_state {

void StateTable::apply(const share::ShareKey& key, const StateRecord& record, int64_t position) {
  using Type = StateRecord::Type;
  end_ = position + 1;
  if (record.type == Type::kUnknown) return;
  if (record.create_ms == record.write_ms) last_change_ = position;
  if (record.type == Type::kTombstone) return remove(key);

  auto [found, added] = states_.try_emplace(key, memory_);
  StoredState& stored = found->second;
  if (added) {
    stored.key = &found->first;
    stored.charge.attribute_to(stored.key->group_id);
    ++topics_[key.topic_id];
  }
  // A pruned log may begin with updates whose snapshot is gone. A later snapshot or tombstone replaces their result.
  if (record.type == Type::kSnapshot || added) {
    stored.state_epoch = record.state.state_epoch;
    stored.start_offset = record.state.start_offset;
    stored.ranges = {};
    stored.snapshot_epoch = record.snapshot_epoch;
    stored.create_ms = record.create_ms;
    stored.updates = 0;
    stored.snapshot_position = position;
    stored.unlink();
    by_snapshot_.push_back(stored);
  } else {
    if (record.state.start_offset != -1) stored.start_offset = record.state.start_offset;
    ++stored.updates;
  }
  stored.leader_epoch = std::max(stored.leader_epoch, record.state.leader_epoch);
  stored.delivery_complete_count = record.state.delivery_complete_count;
  stored.ranges.merge(record.state.batches, stored.start_offset);
  stored.last_position = position;
  stored.charge.set(bytes_for(key) + stored.ranges.size() * kBytesPerRange);
}

void StateTable::remove(const share::ShareKey& key) {
  if (states_.erase(key) == 0) return;
  auto topic = topics_.find(key.topic_id);
  if (--topic->second == 0) topics_.erase(topic);
}

void StateTable::clear() {
  states_.clear();
  topics_.clear();
}

const StoredState* StateTable::find(const share::ShareKey& key) const {
  auto found = states_.find(key);
  return found == states_.end() ? nullptr : &found->second;
}

}  // namespace pelton::broker::share_state
