#include "tests/sim/tiered/topic_admin.h"

#include <utility>
#include <vector>

#include "proto/messages/create_topics.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/incremental_alter_configs.h"

namespace pelton::sim {
namespace {

template <class Config>
std::vector<Config> wire_configs(const Configs& configs) {
  std::vector<Config> entries;
  for (const auto& [key, value] : configs) entries.push_back({.name = key, .value = value});
  return entries;
}

TransactionResponse only_result(const auto& results) {
  return {.error = static_cast<proto::ErrorCode>(only_entry(results).error_code)};
}

}  // namespace

TransactionRequest TopicAdmin::create(const std::string& name, const Configs& configs) {
  return [=](Link& link, TransactionHandler handler) {
    using Request = proto::CreateTopicsRequest;
    auto entries = wire_configs<Request::CreatableTopicConfig>(configs);
    Request::CreatableTopic topic{.name = name, .num_partitions = 1, .replication_factor = 1, .configs = entries};
    call_with<proto::CreateTopicsResponse>(link, Request{.topics = {&topic, 1}}, 7, std::move(handler),
                                           [](const auto& response) { return only_result(response.topics); });
  };
}

TransactionRequest TopicAdmin::configure(const std::string& name, const Configs& configs) {
  return [=](Link& link, TransactionHandler handler) {
    using Request = proto::IncrementalAlterConfigsRequest;
    constexpr int8_t kTopicResource = 2;
    auto entries = wire_configs<Request::AlterableConfig>(configs);
    Request::AlterConfigsResource resource{.resource_type = kTopicResource, .resource_name = name, .configs = entries};
    call_with<proto::IncrementalAlterConfigsResponse>(
        link, Request{.resources = {&resource, 1}}, 1, std::move(handler),
        [](const auto& response) { return only_result(response.responses); });
  };
}

TransactionRequest TopicAdmin::remove(const std::string& name) {
  return [=](Link& link, TransactionHandler handler) {
    proto::DeleteTopicsRequest::DeleteTopicState topic{.name = name};
    const proto::DeleteTopicsRequest request{.topics = {&topic, 1}, .timeout_ms = 30'000};
    call_with<proto::DeleteTopicsResponse>(link, request, 6, std::move(handler),
                                           [](const auto& response) { return only_result(response.responses); });
  };
}

}  // namespace pelton::sim
