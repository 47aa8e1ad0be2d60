// The permissions that the forwarded APIs need, for a cluster whose controller has no authorizer.
//
// Changes of configuration, automatic topics and new delegation tokens are authorized before they get here.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string_view>

#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/security/auth/authorize.h"
#include "proto/messages/create_partitions.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/delete_topics.h"

namespace pelton::broker {

struct NeededPermission {
  [[nodiscard]] bool is_granted(const Request& request) const {
    return authorize_quietly(request, operation, type, resource);
  }

  Operation operation = Operation::kAlter;
  ResourceType type = ResourceType::kCluster;
  std::string_view resource = kClusterResource;
};

using MissingPermission = std::optional<NeededPermission>;

// A controller accepts no more topics in a request, and checking them would delay the shard.
inline constexpr size_t kMaxAuthorizedTopics = 10'000;

// name_of(topic) is empty for an unknown topic, which needs the cluster's permission.
template <class Topic, class NameOf>
MissingPermission missing_for_topics(const Request& request, Operation operation, std::span<Topic> topics,
                                     NameOf name_of) {
  for (size_t checked = 0; const Topic& topic : topics) {
    const NeededPermission needed{operation, ResourceType::kTopic, name_of(topic)};
    if (++checked > kMaxAuthorizedTopics || needed.resource.empty() || !needed.is_granted(request)) return needed;
  }
  return std::nullopt;
}

// Each of these returns the first permission that the client lacks according to this broker's ACLs.
template <class Decoded>
MissingPermission missing_permission(const Request& request, const Decoded& /*decoded*/) {
  using enum proto::ApiKey;
  constexpr proto::ApiKey kKey = Decoded::kApiKey;
  if (kKey == kCreateDelegationToken || kKey == kRenewDelegationToken || kKey == kExpireDelegationToken) return {};
  NeededPermission needed;
  if (kKey == kDescribeQuorum || kKey == kListPartitionReassignments) needed.operation = Operation::kDescribe;
  if (kKey == kAlterClientQuotas) needed.operation = Operation::kAlterConfigs;
  return needed.is_granted(request) ? std::nullopt : MissingPermission(needed);
}

inline MissingPermission missing_permission(const Request& request, const proto::CreateTopicsRequest& decoded) {
  if (NeededPermission{Operation::kCreate}.is_granted(request)) return {};
  return missing_for_topics(request, Operation::kCreate, decoded.topics, [](const auto& each) { return each.name; });
}

inline MissingPermission missing_permission(const Request& request, const proto::CreatePartitionsRequest& decoded) {
  return missing_for_topics(request, Operation::kAlter, decoded.topics, [](const auto& each) { return each.name; });
}

inline MissingPermission missing_permission(const Request& request, const proto::DeleteTopicsRequest& decoded) {
  if (NeededPermission{Operation::kDelete}.is_granted(request)) return {};
  const auto name_of = [&](const auto& each) {
    if (each.topic_id.is_zero()) return each.name.value_or("");
    const TopicInfo* topic = request.here().catalog->find(each.topic_id);
    return topic != nullptr ? std::string_view(topic->name) : std::string_view();
  };
  if (decoded.topics.empty()) {
    return missing_for_topics(request, Operation::kDelete, decoded.topic_names, std::identity());
  }
  return missing_for_topics(request, Operation::kDelete, decoded.topics, name_of);
}

}  // namespace pelton::broker
