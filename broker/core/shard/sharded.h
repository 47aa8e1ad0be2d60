// Sharded refers to one object of a type on each shard, for work that continues on another shard.
//
// It is complete before the event loops start. Any shard may then read it, but each object belongs to its own shard.
#pragma once

#include <vector>

#include "reactor/core/shard.h"

namespace pelton::broker {

template <class T>
class Sharded {
 public:
  // The objects must be added in the order of their shards.
  void add(T& object) { objects_.push_back(&object); }
  T& operator[](ShardId shard) const { return *objects_[shard]; }

 private:
  std::vector<T*> objects_;
};

}  // namespace pelton::broker
