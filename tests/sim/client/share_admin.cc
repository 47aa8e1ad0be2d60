#include "tests/sim/client/share_admin.h"

#include <fmt/format.h>

#include <array>
#include <vector>

#include "proto/messages/create_topics.h"
#include "proto/messages/incremental_alter_configs.h"
#include "tests/sim/client/share_topics.h"
#include "tests/sim/client/transaction_requests.h"

namespace pelton::sim {

bool ShareAdmin::failed(int16_t code, const char* request) {
  if (code == 0 || code == wire(proto::ErrorCode::kTopicAlreadyExists)) return false;
  if (!context_.trouble.shows()) bug(fmt::format("{}: unexpected error {}", request, code));
  restart();
  return true;
}

void ShareAdmin::work() {
  constexpr int16_t kVersion = 7;
  if (settled()) return;
  std::array<proto::CreateTopicsRequest::CreatableTopicConfig, 2> configs = {{
      {.name = "flush.messages", .value = "1"},
      {.name = "errors.deadletterqueue.group.enable", .value = "true"},
  }};
  proto::CreateTopicsRequest::CreatableTopic topic{
      .name = kDeadLetterTopic, .num_partitions = kDeadLetterPartitions, .replication_factor = 1, .configs = configs};
  link_.call(proto::CreateTopicsRequest{.topics = {&topic, 1}}, kVersion, [this](proto::WireReader& in) {
    proto::CreateTopicsResponse response;
    if (!link_.decode(in, kVersion, response)) return;
    if (!failed(only_entry(response.topics).error_code, "CreateTopics")) configure_group();
  });
}

void ShareAdmin::configure_group() {
  using Request = proto::IncrementalAlterConfigsRequest;
  constexpr int16_t kVersion = 1;
  constexpr int8_t kGroupResource = 32;
  if (settled()) return on_done_();
  const auto& [group, values] = *remaining_.begin();
  std::vector<Request::AlterableConfig> configs;
  configs.reserve(values.size());
  for (const auto& [key, value] : values) configs.push_back({.name = key, .value = value});
  Request::AlterConfigsResource resource{.resource_type = kGroupResource, .resource_name = group, .configs = configs};
  link_.call(Request{.resources = {&resource, 1}}, kVersion, [this](proto::WireReader& in) {
    proto::IncrementalAlterConfigsResponse response;
    if (!link_.decode(in, kVersion, response)) return;
    if (failed(only_entry(response.responses).error_code, "IncrementalAlterConfigs")) return;
    remaining_.erase(remaining_.begin());
    configure_group();
  });
}

}  // namespace pelton::sim
