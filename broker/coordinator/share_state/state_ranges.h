// StateRanges holds the stored delivery states of one share partition as disjoint ranges of offsets. It is a value.
//
// Where ranges overlap, the higher delivery count wins, and then the higher state, as in Apache Kafka. The result
// therefore depends neither on the order of writes nor on their repetition. Adjacent equal ranges are joined.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <span>
#include <vector>

#include "broker/core/shard/share_state_channel.h"

namespace pelton::broker::share_state {

// Returns whether the offsets, the state and the delivery count are possible.
bool is_valid_batch(const share::StateBatch& batch);

class StateRanges {
 public:
  // Merges batches that may overlap and have any order, and removes all offsets below `start_offset`. Invalid batches
  // are ignored. The cost follows the batches and the ranges that they touch.
  void merge(std::span<const share::StateBatch> batches, int64_t start_offset);

  [[nodiscard]] size_t size() const { return ranges_.size(); }
  // Returns the ranges in ascending order.
  [[nodiscard]] std::vector<share::StateBatch> batches() const;

 private:
  using Ranges = std::map<int64_t, share::StateBatch>;  // The key is the last offset.

  void overlay(share::StateBatch batch);
  // Returns the first range that begins at or after `offset`, and splits the range that spans it.
  Ranges::iterator split_at(int64_t offset);
  void absorb_previous(Ranges::iterator range);

  Ranges ranges_;
};

}  // namespace pelton::broker::share_state
