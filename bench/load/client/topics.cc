#include "bench/load/client/topics.h"

#include <fmt/core.h>

#include <string_view>

#include "bench/load/client/broker_errors.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/metadata.h"

namespace pelton::bench {
namespace {

constexpr int32_t kControllerTimeoutMs = 120'000;
constexpr int64_t kLeaderLimitS = 60;
// In a cluster, a broker that rejects a partition is probably not its leader, so a long wait would not help.
constexpr int64_t kClusterLeaderLimitS = 5;
constexpr auto kIncompleteResponse = static_cast<int16_t>(proto::ErrorCode::kUnknownTopicOrPartition);

struct TopicMetadata {
  Topic topic;
  size_t brokers = 0;
};

int16_t leader_error(const proto::MetadataResponse::MetadataResponseTopic& topic) {
  if (topic.error_code != 0) return topic.error_code;
  if (topic.partitions.empty()) return kIncompleteResponse;
  for (const auto& partition : topic.partitions) {
    if (partition.error_code != 0) return partition.error_code;
    if (partition.leader_id.value < 0) return static_cast<int16_t>(proto::ErrorCode::kLeaderNotAvailable);
  }
  return 0;
}

TopicMetadata look_up(BrokerLink& link, const std::string& name) {
  proto::MetadataRequest::MetadataRequestTopic wanted;
  wanted.name = name;
  proto::MetadataRequest request;
  request.topics = std::span(&wanted, 1);
  request.allow_auto_topic_creation = false;
  TopicMetadata found{.topic = {.name = name}};
  const std::string operation = fmt::format("Metadata of {}", name);
  const int16_t error = await_no_error(operation, kLeaderLimitS, [&] {
    return link.call<proto::MetadataResponse>(request, [&](const auto& response) -> int16_t {
      if (response.topics.size() != 1) return kIncompleteResponse;
      found.topic.id = response.topics[0].topic_id;
      found.brokers = response.brokers.size();
      return leader_error(response.topics[0]);
    });
  });
  require_no_error(operation, error);
  return found;
}

int16_t fetch_error(BrokerLink& link, const Topic& topic, int32_t partition) {
  const PartitionFetch fetch(topic, partition, 0, {.max_wait_ms = 0});
  return link.call<proto::FetchResponse>(fetch.request, [](const auto& response) -> int16_t {
    if (response.error_code != 0) return response.error_code;
    if (response.responses.empty() || response.responses[0].partitions.empty()) return kIncompleteResponse;
    return response.responses[0].partitions[0].error_code;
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
      require(false, fmt::format("create {} {}", describe_error(topic.name, topic.error_code),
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
      require_no_error("DeleteTopics", topic.error_code);
    }
  });
}

Topic create_topic(const Endpoint& endpoint, const std::string& name, int32_t partitions,
                   const std::vector<std::string>& configs) {
  BrokerLink link(endpoint);
  create_topics(link, {&name, 1}, partitions, configs);
  const TopicMetadata found = look_up(link, name);
  const int64_t limit_s = found.brokers > 1 ? kClusterLeaderLimitS : kLeaderLimitS;
  // Apache Kafka refuses the first requests for a new topic although Metadata already names its leaders.
  for (int32_t partition = 0; partition < partitions; ++partition) {
    const std::string operation = fmt::format("Fetch from {}-{}", name, partition);
    const int16_t error = await_no_error(operation, limit_s, [&] { return fetch_error(link, found.topic, partition); });
    if (error != 0) delete_topics(link, {&name, 1});
    require_no_error(operation, error);
  }
  return found.topic;
}

Topic find_topic(const Endpoint& endpoint, const std::string& name) {
  BrokerLink link(endpoint);
  return look_up(link, name).topic;
}

void delete_topic(const Endpoint& endpoint, const Topic& topic) {
  BrokerLink link(endpoint);
  delete_topics(link, {&topic.name, 1});
}

}  // namespace pelton::bench
