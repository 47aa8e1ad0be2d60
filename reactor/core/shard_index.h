// Finds the object that a request has for a shard in at most log2(shards) + 1 steps, without a table for all shards.
//
// The index is an intrusive digital search tree: at depth N, bit N of the shard id selects the child. Only one thread
// may use an index and the links of its objects. Objects are never removed, and must not move.
#pragma once

#include <array>

#include "reactor/core/shard.h"

namespace pelton {

template <class T>
struct ShardIndexLink {
  std::array<T*, 2> children{};
  ShardId shard = 0;
};

// T has a member `ShardIndexLink<T> index_link`.
template <class T>
class ShardIndex {
 public:
  // Calls create(), which returns a T&, if the shard has no object yet.
  template <class Create>
  T& find_or_create(ShardId shard, Create create) {
    T** at = &root_;
    for (unsigned bits = shard; *at != nullptr; bits >>= 1) {
      if ((*at)->index_link.shard == shard) return **at;
      at = &(*at)->index_link.children[bits & 1];
    }
    *at = &create();
    (*at)->index_link.shard = shard;
    return **at;
  }

 private:
  T* root_ = nullptr;
};

}  // namespace pelton
