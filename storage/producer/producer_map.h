// ProducerMap stores producers by id, and keeps a list of them from the oldest to the newest.
//
// No operation visits all producers. The nodes lie in a SharedArray, so a copy is cheap, never changes with the
// original, and may go to another thread. The index uses linear hashing with one bucket for each node: adding a
// producer splits one bucket, and erasing one merges two, so the map never rehashes.
//
// A producer can be packed instead of having a node. It then has no position, and counts as older than the list.
//
// A copy takes one reference for each chunk of 64 producers, and one for each block of packed ones. The original
// duplicates a shared chunk before it changes it. A file thread encodes a roll's snapshot from such a copy.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "storage/producer/packed_producers.h"
#include "storage/producer/producer_entry.h"
#include "storage/producer/shared_array.h"

namespace pelton::storage {

class ProducerMap {
 public:
  // The nodes have the positions below node_count(). Only erase() and pack() change a position.
  using Position = uint32_t;
  static constexpr Position kNone = UINT32_MAX;

  ProducerMap() = default;
  ProducerMap(const ProducerMap&) = default;
  ProducerMap& operator=(const ProducerMap&) = default;
  // A move leaves the source empty.
  ProducerMap(ProducerMap&& other) noexcept { *this = std::move(other); }
  ProducerMap& operator=(ProducerMap&& other) noexcept {
    nodes_ = std::move(other.nodes_);
    packed_ = std::exchange(other.packed_, {});
    oldest_ = std::exchange(other.oldest_, kNone);
    newest_ = std::exchange(other.newest_, kNone);
    return *this;
  }
  ~ProducerMap() = default;

  [[nodiscard]] size_t size() const { return node_count() + packed_.size(); }
  [[nodiscard]] size_t node_count() const { return nodes_.size(); }
  [[nodiscard]] const PackedProducers& packed() const { return packed_; }
  PackedProducers& packed() { return packed_; }

  [[nodiscard]] bool has_transactional_producer() const;
  [[nodiscard]] std::optional<ProducerEntry> find(int64_t id) const;
  [[nodiscard]] Position position_of(int64_t id) const;
  // Any change of the map invalidates the results of these two. The caller of edit() must not change the id.
  const StoredProducer& operator[](size_t position) const { return nodes_[position].producer; }
  StoredProducer& edit(Position position) { return nodes_.edit(position).producer; }

  // The id must have no node. A packed producer keeps its entry. The producer is not in the list yet.
  Position add(int64_t id);
  // Moves the last producer to the free position.
  void erase(Position position);
  void pack(Position position);

  // These two return kNone at the end of the list.
  [[nodiscard]] Position oldest() const { return oldest_; }
  [[nodiscard]] Position newer_than(Position position) const { return nodes_[position].newer; }
  void make_newest(Position position);
  // Removes the producer from the list, if it is there.
  void unlist(Position position);

 private:
  struct Node {
    Position bucket = kNone;  // This is the first node of the bucket whose number is this node's position.
    Position next = kNone;    // This is the next node of the bucket that holds this node.
    Position older = kNone;
    Position newer = kNone;
    StoredProducer producer;
  };

  [[nodiscard]] Position bucket_of(int64_t id) const;
  // Puts the node, and all that follow it through `next`, into their buckets.
  void distribute(Position first);
  Position& link_to(Position position);
  [[nodiscard]] bool is_listed(Position position) const;
  // These two return the links of a neighbor in the list. For kNone, they return an end of the list.
  Position& link_after(Position older);
  Position& link_before(Position newer);

  SharedArray<Node> nodes_;
  PackedProducers packed_;
  Position oldest_ = kNone;
  Position newest_ = kNone;
};

}  // namespace pelton::storage
