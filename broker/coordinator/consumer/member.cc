#include "broker/coordinator/consumer/member.h"

#include <algorithm>

namespace pelton::broker::consumer_group {

size_t MemberMetadata::memory_bytes() const {
  size_t bytes = client_id.size() + client_host.size() + regex.size() + consumer_group::memory_bytes(topic_names);
  if (instance_id) bytes += 2 * instance_id->size() + kNodeBytes;
  if (rack_id) bytes += rack_id->size();
  if (!classic) return bytes;
  for (const ClassicProtocol& protocol : classic->protocols)
    bytes += sizeof(protocol) + 2 * protocol.name.size() + protocol.metadata.size() + kNodeBytes;
  return bytes;
}

size_t CurrentAssignment::memory_bytes() const {
  size_t bytes = 0;
  for (const OwnedTopics* topics : {&assigned, &revoking}) {
    for (const OwnedTopic& topic : *topics)
      bytes += sizeof(topic) + topic.partitions.size() * (2 * sizeof(int32_t) + kNodeBytes);
  }
  return bytes;
}

std::optional<int32_t> assignment_epoch(const OwnedTopics& topics, Uuid topic_id, int32_t partition) {
  auto topic = std::ranges::lower_bound(topics, topic_id, {}, &OwnedTopic::topic_id);
  if (topic == topics.end() || topic->topic_id != topic_id) return std::nullopt;
  auto found = std::ranges::lower_bound(topic->partitions, partition);
  if (found == topic->partitions.end() || *found != partition) return std::nullopt;
  return topic->epochs[static_cast<size_t>(found - topic->partitions.begin())];
}

bool same_partitions(const OwnedTopics& left, const OwnedTopics& right) {
  return std::ranges::equal(left, right, [](const OwnedTopic& first, const OwnedTopic& second) {
    return first.topic_id == second.topic_id && first.partitions == second.partitions;
  });
}

OwnedTopics with_epoch(const assignor::Assignment& assignment, int32_t epoch) {
  OwnedTopics topics;
  topics.reserve(assignment.size());
  for (const assignor::TopicAssignment& topic : assignment)
    topics.push_back({topic.topic_id, topic.partitions, std::vector<int32_t>(topic.partitions.size(), epoch)});
  return topics;
}

void Member::update_charge() {
  charge.set(sizeof(Member) + 2 * kNodeBytes + id.size() + metadata.memory_bytes() + current.memory_bytes());
}

}  // namespace pelton::broker::consumer_group
