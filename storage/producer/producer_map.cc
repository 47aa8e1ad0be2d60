#include "storage/producer/producer_map.h"

#include <bit>
#include <utility>

namespace pelton::storage {

ProducerMap::Position ProducerMap::position_of(int64_t id) const {
  Position position = node_count() == 0 ? kNone : nodes_[bucket_of(id)].bucket;
  while (position != kNone && nodes_[position].producer.id != id) position = nodes_[position].next;
  return position;
}

bool ProducerMap::has_transactional_producer() const {
  for (size_t node = 0; node < node_count(); ++node) {
    const ProducerEntry& entry = nodes_[node].producer.entry;
    if (entry.coordinator_epoch >= 0 || entry.transaction_first_offset >= 0) return true;
  }
  return packed_.has_markers();
}

std::optional<ProducerEntry> ProducerMap::find(int64_t id) const {
  const Position position = position_of(id);
  return position == kNone ? packed_.find(id) : nodes_[position].producer.entry;
}

ProducerMap::Position ProducerMap::add(int64_t id) {
  const auto position = static_cast<Position>(node_count());
  nodes_.emplace_back().producer = {.id = id, .entry = packed_.take(id).value_or(ProducerEntry())};
  // The new bucket takes over a part of the bucket whose number lacks the highest bit.
  distribute(std::exchange(nodes_.edit(position - std::bit_floor(position)).bucket, kNone));
  distribute(position);
  return position;
}

void ProducerMap::erase(Position position) {
  unlist(position);
  const Position next = nodes_[position].next;
  link_to(position) = next;
  const auto last = static_cast<Position>(node_count() - 1);
  if (position != last) {
    link_to(last) = position;
    Node moved = nodes_[last];
    if (is_listed(last)) link_after(moved.older) = link_before(moved.newer) = position;
    moved.bucket = nodes_[position].bucket;
    nodes_.edit(position) = moved;
  }
  const Position displaced = nodes_[last].bucket;
  nodes_.pop_back();
  distribute(displaced);
}

void ProducerMap::pack(Position position) {
  packed_.add(nodes_[position].producer);
  erase(position);
}

void ProducerMap::make_newest(Position position) {
  if (position == newest_) return;
  unlist(position);
  nodes_.edit(position).older = newest_;
  link_after(newest_) = position;
  newest_ = position;
}

void ProducerMap::unlist(Position position) {
  if (!is_listed(position)) return;
  Node& node = nodes_.edit(position);
  link_after(node.older) = node.newer;
  link_before(node.newer) = node.older;
  node.older = node.newer = kNone;
}

// Consecutive ids get consecutive buckets in runs of 64, which saves cache misses. The runs are scattered.
ProducerMap::Position ProducerMap::bucket_of(int64_t id) const {
  const auto value = static_cast<uint64_t>(id);
  uint64_t run = (value / 64) * 0x9e37'79b9'7f4a'7c15;
  run = (run ^ (run >> 32)) * 0x9e37'79b9'7f4a'7c15;
  const size_t range = std::bit_ceil(node_count());
  const size_t bucket = (value + (run >> 32)) & (range - 1);
  return static_cast<Position>(bucket < node_count() ? bucket : bucket - (range / 2));
}

void ProducerMap::distribute(Position first) {
  while (first != kNone) {
    Node& node = nodes_.edit(first);
    Position& bucket = nodes_.edit(bucket_of(node.producer.id)).bucket;
    first = std::exchange(node.next, std::exchange(bucket, first));
  }
}

ProducerMap::Position& ProducerMap::link_to(Position position) {
  Position* link = &nodes_.edit(bucket_of(nodes_[position].producer.id)).bucket;
  while (*link != position) link = &nodes_.edit(*link).next;
  return *link;
}

bool ProducerMap::is_listed(Position position) const { return position == oldest_ || nodes_[position].older != kNone; }

ProducerMap::Position& ProducerMap::link_after(Position older) {
  return older == kNone ? oldest_ : nodes_.edit(older).newer;
}

ProducerMap::Position& ProducerMap::link_before(Position newer) {
  return newer == kNone ? newest_ : nodes_.edit(newer).older;
}

}  // namespace pelton::storage
