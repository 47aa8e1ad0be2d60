#include "broker/data/produce/marker_history.h"

#include <algorithm>
#include <boost/container_hash/hash.hpp>
#include <functional>

namespace pelton::broker {

size_t MarkerHistory::KeyHash::operator()(const Key& key) const noexcept {
  size_t hash = std::hash<Uuid>{}(key.topic_id);
  boost::hash_combine(hash, key.index);
  boost::hash_combine(hash, key.leader_epoch);
  boost::hash_combine(hash, key.producer_id);
  return hash;
}

bool MarkerHistory::covers(Uuid topic_id, int32_t index, const coordinator::Marker& marker) const {
  const Key key{topic_id, index, marker.leader_epoch, marker.producer_id};
  const auto has_marker = [&](const auto& entries) {
    const auto found = entries.find(key);
    return found != entries.end() && found->second >= Identity(marker.coordinator_epoch, marker.sequence);
  };
  return std::ranges::any_of(first_attempts_, has_marker) || std::ranges::any_of(repetitions_, has_marker);
}

void MarkerHistory::add(Uuid topic_id, int32_t index, const coordinator::Marker& marker) {
  auto& [newer, older] = marker.repeated ? repetitions_ : first_attempts_;
  if (newer.size() >= kCapacity) {
    older.swap(newer);
    newer.clear();
  }
  const Key key{topic_id, index, marker.leader_epoch, marker.producer_id};
  const Identity identity(marker.coordinator_epoch, marker.sequence);
  Identity& latest = newer.try_emplace(key, identity).first->second;
  latest = std::max(latest, identity);
}

}  // namespace pelton::broker
