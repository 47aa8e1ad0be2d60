// MarkerHistory remembers the numbered markers that the partitions of one shard have committed, for each producer and
// leader epoch. It does no I/O and has no timer.
//
// Only a marker that was repeated can have a copy that arrives late. Those markers have a table of their own, so that
// ordinary traffic never displaces them. Forgetting another marker only means that its repetition is written again.
#pragma once

#include <array>
#include <boost/unordered/unordered_flat_map.hpp>
#include <cstddef>
#include <cstdint>
#include <utility>

#include "broker/core/shard/transaction_channel.h"
#include "reactor/base/uuid.h"

namespace pelton::broker {

class MarkerHistory {
 public:
  // A table keeps at least this many of its latest entries, and at most twice as many.
  static constexpr size_t kCapacity = 8'192;

  // Returns whether the partition has committed this marker, or a later one of its producer, in its leader epoch.
  [[nodiscard]] bool covers(Uuid topic_id, int32_t index, const coordinator::Marker& marker) const;
  void add(Uuid topic_id, int32_t index, const coordinator::Marker& marker);

 private:
  struct Key {
    Uuid topic_id;
    int32_t index;
    int32_t leader_epoch;
    int64_t producer_id;
    friend bool operator==(const Key&, const Key&) = default;
  };
  struct KeyHash {
    size_t operator()(const Key& key) const noexcept;
  };
  using Identity = std::pair<int32_t, int64_t>;  // These are the coordinator epoch and the sequence.
  // When the first map is full, it replaces the second.
  using Table = std::array<boost::unordered_flat_map<Key, Identity, KeyHash>, 2>;

  Table first_attempts_;
  Table repetitions_;
};

}  // namespace pelton::broker
