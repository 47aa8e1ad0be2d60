#include "tests/sim/client/share_topics.h"

#include "proto/messages/metadata.h"

namespace pelton::sim {

void ShareTopics::refresh(Link& link, const ShareGroupSpec& group, const std::function<void()>& then) {
  constexpr int16_t kVersionWithIds = 12;
  std::vector<proto::MetadataRequest::MetadataRequestTopic> names;
  names.reserve(group.topics.size());
  for (const ShareTopicSpec& topic : group.topics) names.push_back({.name = topic.name});
  proto::MetadataRequest request{.topics = names, .allow_auto_topic_creation = false};
  auto on_response = [this, &link, then](proto::WireReader& in) {
    proto::MetadataResponse response;
    if (!link.decode(in, kVersionWithIds, response)) return;
    std::map<int32_t, uint16_t> ports;
    for (const auto& broker : response.brokers) ports[broker.node_id.value] = static_cast<uint16_t>(broker.port);
    for (const auto& topic : response.topics) {
      if (topic.error_code != 0) continue;
      Topic& known = topics_[std::string(*topic.name)];
      known = {.id = topic.topic_id, .leader_ports = std::vector<uint16_t>(topic.partitions.size())};
      for (const auto& partition : topic.partitions) {
        known.leader_ports.at(static_cast<size_t>(partition.partition_index)) = ports[partition.leader_id.value];
      }
    }
    then();
  };
  link.call(request, kVersionWithIds, on_response, kShareRequestTimeoutNs);
}

std::vector<SharePartition> ShareTopics::partitions(const ShareGroupSpec& group) const {
  std::vector<SharePartition> all;
  for (const ShareTopicSpec& topic : group.topics) {
    auto known = topics_.find(topic.name);
    for (int32_t index = 0; known != topics_.end() && index < std::ssize(known->second.leader_ports); ++index) {
      all.push_back({.group = &group, .topic = &topic, .topic_id = known->second.id, .index = index});
    }
  }
  return all;
}

std::optional<SharePartition> ShareTopics::find(const ShareGroupSpec& group, Uuid topic_id, int32_t index) const {
  for (const SharePartition& partition : partitions(group)) {
    if (partition.topic_id == topic_id && partition.index == index) return partition;
  }
  return std::nullopt;
}

uint16_t ShareTopics::leader_port(const SharePartition& partition) const {
  const Topic& topic = topics_.at(partition.topic->name);
  return topic.id == partition.topic_id ? topic.leader_ports.at(static_cast<size_t>(partition.index)) : 0;
}

}  // namespace pelton::sim
