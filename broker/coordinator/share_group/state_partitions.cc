#include "broker/coordinator/share_group/state_partitions.h"

#include <algorithm>

#include "broker/coordinator/runtime/memory_gauge.h"

namespace pelton::broker::share_group {

bool has_partition(const StateTopics& topics, Uuid topic_id, int32_t partition) {
  auto found = topics.find(topic_id);
  return found != topics.end() && std::ranges::binary_search(found->second.partitions, partition);
}

bool StatePartitions::has_topic(Uuid topic_id) const {
  return initializing.contains(topic_id) || initialized.contains(topic_id) || deleting.contains(topic_id);
}

void StatePartitions::remove_topic(Uuid topic_id) {
  for (StateTopics* topics : {&initializing, &initialized, &deleting}) topics->erase(topic_id);
}

std::map<Uuid, std::string> StatePartitions::topic_names() const {
  std::map<Uuid, std::string> names;
  for (const StateTopics* topics : {&initializing, &initialized, &deleting}) {
    for (const auto& [id, topic] : *topics) names.try_emplace(id, topic.name);
  }
  return names;
}

size_t StatePartitions::memory_bytes() const {
  size_t bytes = 0;
  for (const StateTopics* topics : {&initializing, &initialized, &deleting}) {
    for (const auto& [id, topic] : *topics)
      bytes += 2 * kNodeBytes + topic.name.size() + topic.partitions.size() * sizeof(int32_t);
  }
  return bytes;
}

}  // namespace pelton::broker::share_group
