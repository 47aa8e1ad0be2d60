#include "bench/load/client/topics.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <string_view>

#include "proto/messages/create_topics.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/metadata.h"

namespace pelton::bench {
namespace {

constexpr int32_t kControllerTimeoutMs = 120'000;
constexpr int64_t kLeaderLimitNs = 60'000'000'000;
constexpr useconds_t kLeaderPauseUs = 5000;

template <class Condition>
void wait_for_leader(const std::string& topic, const Condition& has_leader) {
  const int64_t deadline = monotonic_ns() + kLeaderLimitNs;
  while (!has_leader()) {
    if (monotonic_ns() > deadline) require(false, fmt::format("a partition of {} has no leader", topic));
    ::usleep(kLeaderPauseUs);
  }
}

Topic look_up(BrokerLink& link, const std::string& name) {
  proto::MetadataRequest::MetadataRequestTopic wanted;
  wanted.name = name;
  proto::MetadataRequest request;
  request.topics = std::span(&wanted, 1);
  request.allow_auto_topic_creation = false;
  Topic topic{.name = name};
  wait_for_leader(name, [&] {
    return link.call<proto::MetadataResponse>(request, [&](const auto& response) {
      if (response.topics.size() != 1) return false;
      const auto& found = response.topics[0];
      topic.id = found.topic_id;
      return found.error_code == 0 && !found.partitions.empty() &&
             std::ranges::all_of(found.partitions, [](const auto& partition) {
               return partition.error_code == 0 && partition.leader_id.value >= 0;
             });
    });
  });
  return topic;
}

bool accepts_fetch(BrokerLink& link, const Topic& topic, int32_t partition) {
  const PartitionFetch fetch(topic, partition, 0, {.max_wait_ms = 0});
  return link.call<proto::FetchResponse>(fetch.request, [](const auto& response) {
    return response.error_code == 0 && !response.responses.empty() && !response.responses[0].partitions.empty() &&
           response.responses[0].partitions[0].error_code == 0;
  });
}

}  // namespace

void create_topics(BrokerLink& link, std::span<const std::string> names, int32_t partitions,
                   const std::vector<std::string>& configs) {
  using Request = proto::CreateTopicsRequest;
  std::vector<Request::CreatableTopicConfig> entries(configs.size());
  for (size_t i = 0; i < configs.size(); ++i) {
    const std::string_view config = configs[i];
    const size_t equals = config.find('=');
    require(equals != std::string_view::npos, "a topic config must have the form key=value");
    entries[i].name = config.substr(0, equals);
    entries[i].value = config.substr(equals + 1);
  }
  std::vector<Request::CreatableTopic> topics(names.size());
  for (size_t i = 0; i < names.size(); ++i) {
    topics[i].name = names[i];
    topics[i].num_partitions = partitions;
    topics[i].replication_factor = 1;
    topics[i].configs = entries;
  }
  Request request;
  request.timeout_ms = kControllerTimeoutMs;
  request.topics = topics;
  link.call<proto::CreateTopicsResponse>(request, [&](const auto& response) {
    require(response.topics.size() == names.size(), "the CreateTopics response lacks a topic");
    for (const auto& topic : response.topics) {
      if (topic.error_code == 0) continue;
      require(false, fmt::format("create {}: error {} {}", topic.name, topic.error_code,
                                 topic.error_message.value_or(std::string_view())));
    }
  });
}

void delete_topics(BrokerLink& link, std::span<const std::string> names) {
  // The request has one list for versions before 6 and another for later ones, and only one of them is encoded.
  std::vector<std::string_view> plain_names(names.begin(), names.end());
  std::vector<proto::DeleteTopicsRequest::DeleteTopicState> topics(names.size());
  for (size_t i = 0; i < names.size(); ++i) topics[i].name = names[i];
  proto::DeleteTopicsRequest request;
  request.timeout_ms = kControllerTimeoutMs;
  request.topic_names = plain_names;
  request.topics = topics;
  link.call<proto::DeleteTopicsResponse>(request, [&](const auto& response) {
    require(response.responses.size() == names.size(), "the DeleteTopics response lacks a topic");
    for (const auto& topic : response.responses) {
      if (topic.error_code != 0) require(false, fmt::format("delete a topic: error {}", topic.error_code));
    }
  });
}

Topic create_topic(const Endpoint& endpoint, const std::string& name, int32_t partitions,
                   const std::vector<std::string>& configs) {
  BrokerLink link(endpoint);
  create_topics(link, {&name, 1}, partitions, configs);
  Topic topic = look_up(link, name);
  // Apache Kafka refuses the first requests for a new topic although Metadata already names its leaders.
  for (int32_t partition = 0; partition < partitions; ++partition) {
    wait_for_leader(name, [&] { return accepts_fetch(link, topic, partition); });
  }
  return topic;
}

Topic find_topic(const Endpoint& endpoint, const std::string& name) {
  BrokerLink link(endpoint);
  return look_up(link, name);
}

void delete_topic(const Endpoint& endpoint, const Topic& topic) {
  BrokerLink link(endpoint);
  delete_topics(link, {&topic.name, 1});
}

}  // namespace pelton::bench
