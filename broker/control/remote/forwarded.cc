#include "broker/control/remote/forwarded.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "broker/control/controller/config_request.h"
#include "broker/control/forward/forward_request.h"
#include "broker/control/remote/forwarded_permissions.h"
#include "broker/core/acl/acl_binding.h"
#include "broker/core/metadata/token_store.h"
#include "broker/core/metadata/well_known.h"
#include "broker/security/auth/audit.h"
#include "broker/security/auth/authorize.h"
#include "proto/messages/add_raft_voter.h"
#include "proto/messages/alter_client_quotas.h"
#include "proto/messages/alter_partition_reassignments.h"
#include "proto/messages/alter_user_scram_credentials.h"
#include "proto/messages/create_acls.h"
#include "proto/messages/create_delegation_token.h"
#include "proto/messages/create_partitions.h"
#include "proto/messages/create_topics.h"
#include "proto/messages/delete_acls.h"
#include "proto/messages/delete_topics.h"
#include "proto/messages/describe_quorum.h"
#include "proto/messages/elect_leaders.h"
#include "proto/messages/expire_delegation_token.h"
#include "proto/messages/list_partition_reassignments.h"
#include "proto/messages/remove_raft_voter.h"
#include "proto/messages/renew_delegation_token.h"
#include "proto/messages/unregister_broker.h"
#include "proto/messages/unregister_controller.h"
#include "proto/messages/update_features.h"

namespace pelton::broker::forwarded_api {
namespace {

// Builds the response to a request that the controller did not respond to. Every requested item gets the error.
class Failure {
 public:
  Failure(const ForwardOutcome& outcome, proto::Arena& arena) : outcome_(outcome), arena_(arena) {}

  template <class Response, class Decoded>
  Response response_to(const Decoded& request) {
    Response response;
    mark(response);
    add_rows(request, response);
    return response;
  }

 private:
  static constexpr size_t kMaxMessages = 100;

  template <class Part>
  void mark(Part& part) {
    if constexpr (requires { part.error_code; }) {
      part.error_code = proto::wire(outcome_.error);
    }
    // A message in every row would make the response many times larger than its request.
    if constexpr (requires { part.error_message; }) {
      part.error_message = ++messages_ <= kMaxMessages ? std::optional(outcome_.why) : std::nullopt;
    }
  }

  template <class Items, class Row, class Identify>
  void rows(const Items& items, std::span<Row>& result, Identify identify) {
    result = arena_.array<Row>(items.size());
    auto row = result.begin();
    for (const auto& item : items) {
      identify(item, *row);
      mark(*row++);
    }
  }
  static constexpr auto kByName = [](const auto& item, auto& row) { row.name = item.name; };
  static constexpr auto kByPosition = [](const auto& /*item*/, auto& /*row*/) {};

  // Clients look no further than a top-level error.
  template <class Decoded, class Response>
  void add_rows(const Decoded& /*request*/, Response& /*response*/) {
    static_assert(requires { Response().error_code; });
  }
  void add_rows(const proto::CreateTopicsRequest& request, proto::CreateTopicsResponse& response) {
    rows(request.topics, response.topics, kByName);
  }
  void add_rows(const proto::CreatePartitionsRequest& request, proto::CreatePartitionsResponse& response) {
    rows(request.topics, response.results, kByName);
  }
  void add_rows(const proto::DeleteTopicsRequest& request, proto::DeleteTopicsResponse& response) {
    if (request.topics.empty()) {
      return rows(request.topic_names, response.responses, [](std::string_view name, auto& row) { row.name = name; });
    }
    rows(request.topics, response.responses, [](const auto& topic, auto& row) { row = {topic.name, topic.topic_id}; });
  }
  void add_rows(const proto::CreateAclsRequest& request, proto::CreateAclsResponse& response) {
    rows(request.creations, response.results, kByPosition);
  }
  void add_rows(const proto::DeleteAclsRequest& request, proto::DeleteAclsResponse& response) {
    rows(request.filters, response.filter_results, kByPosition);
  }
  // Version 0 has no top-level error.
  void add_rows(const proto::ElectLeadersRequest& request, proto::ElectLeadersResponse& response) {
    if (!request.topic_partitions) return;
    rows(*request.topic_partitions, response.replica_election_results, [this](const auto& topic, auto& result) {
      result.topic = topic.topic;
      rows(topic.partitions, result.partition_result, [](int32_t index, auto& row) { row.partition_id = index; });
    });
  }
  // The Java client copies the top-level error only to the partitions that the response lists.
  void add_rows(const proto::AlterPartitionReassignmentsRequest& request,
                proto::AlterPartitionReassignmentsResponse& response) {
    rows(request.topics, response.responses, [this](const auto& topic, auto& result) {
      result.name = topic.name;
      rows(topic.partitions, result.partitions,
           [](const auto& partition, auto& row) { row.partition_index = partition.partition_index; });
    });
  }
  void add_rows(const proto::AlterClientQuotasRequest& request, proto::AlterClientQuotasResponse& response) {
    rows(request.entries, response.entries, [this](const auto& entry, auto& result) {
      rows(entry.entity, result.entity,
           [](const auto& part, auto& row) { row = {part.entity_type, part.entity_name}; });
    });
  }
  void add_rows(const proto::AlterUserScramCredentialsRequest& request,
                proto::AlterUserScramCredentialsResponse& response) {
    std::set<std::string_view> users;
    for (const auto& deletion : request.deletions) users.insert(deletion.name);
    for (const auto& upsertion : request.upsertions) users.insert(upsertion.name);
    rows(users, response.results, [](std::string_view user, auto& row) { row.user = user; });
  }

  const ForwardOutcome& outcome_;
  proto::Arena& arena_;
  size_t messages_ = 0;
};

// Writes the security changes that the controller has accepted to the audit log.
class Audit {
 public:
  explicit Audit(const Request& request) : request_(request) {}

  void log(const auto& decoded, const auto& response) {
    add(decoded, response);
    if (entries_ > kMaxEntries) audit_change(request_, fmt::format("made {} more changes", entries_ - kMaxEntries));
  }

 private:
  // All entries of a request are written in one event loop iteration.
  static constexpr size_t kMaxEntries = 1'000;

  bool admit(const auto& result) { return result.error_code == 0 && ++entries_ <= kMaxEntries; }

  void add_acl(std::string_view verb, const auto& acl, int8_t pattern) {
    audit_acl_change(request_, verb,
                     {.type = ResourceType{acl.resource_type},
                      .name = acl.resource_name,
                      .pattern = PatternType{pattern},
                      .principal = acl.principal,
                      .host = acl.host,
                      .operation = Operation{acl.operation},
                      .permission = Permission{acl.permission_type}});
  }

  // The catalog may not have the token yet, or not any more.
  void add_token(std::string_view verb, Bytes hmac) {
    const StoredToken* token = request_.here().catalog->tokens()->find_by_hmac(as_text(hmac));
    if (token == nullptr) return audit_change(request_, fmt::format("{} a delegation token", verb));
    audit_change(request_, fmt::format("{} delegation token {} of {}", verb, token->id, token->owner));
  }

  void add(const auto& /*decoded*/, const auto& /*response*/) {}
  void add(const proto::CreateAclsRequest& decoded, const proto::CreateAclsResponse& response) {
    for (size_t i = 0; i < std::min(decoded.creations.size(), response.results.size()); ++i) {
      const auto& acl = decoded.creations[i];
      if (admit(response.results[i])) add_acl("created", acl, acl.resource_pattern_type);
    }
  }
  void add(const auto& /*decoded*/, const proto::DeleteAclsResponse& response) {
    for (const auto& filter : response.filter_results) {
      for (const auto& acl : filter.matching_acls) {
        if (admit(acl)) add_acl("deleted", acl, acl.pattern_type);
      }
    }
  }
  void add(const auto& /*decoded*/, const proto::AlterUserScramCredentialsResponse& response) {
    for (const auto& result : response.results) {
      if (admit(result)) audit_change(request_, fmt::format("changed a SCRAM credential of user {}", result.user));
    }
  }
  void add(const auto& /*decoded*/, const proto::CreateDelegationTokenResponse& response) {
    if (!admit(response)) return;
    audit_change(request_, fmt::format("created delegation token {} of {}:{}", response.token_id,
                                       response.principal_type, response.principal_name));
  }
  void add(const proto::RenewDelegationTokenRequest& decoded, const proto::RenewDelegationTokenResponse& response) {
    if (admit(response)) add_token("renewed", decoded.hmac);
  }
  void add(const proto::ExpireDelegationTokenRequest& decoded, const proto::ExpireDelegationTokenResponse& response) {
    if (admit(response))
      add_token(decoded.expiry_time_period_ms < 0 ? "removed" : "changed the expiry of", decoded.hmac);
  }
  void add(const proto::AlterClientQuotasRequest& decoded, const proto::AlterClientQuotasResponse& response) {
    for (const auto& entry : response.entries) {
      if (decoded.validate_only || !admit(entry)) continue;
      std::string text = "changed the quotas of";
      for (const auto& part : entry.entity) {
        text += fmt::format(" {} {}", part.entity_type, part.entity_name.value_or("<default>"));
      }
      audit_change(request_, text);
    }
  }

  const Request& request_;
  size_t entries_ = 0;
};

bool alters_topic(const auto& /*decoded*/, const TopicInfo& /*topic*/) { return false; }
bool alters_topic(const proto::CreatePartitionsRequest& decoded, const TopicInfo& topic) {
  return std::ranges::any_of(decoded.topics, [&](const auto& row) { return row.name == topic.name; });
}
bool alters_topic(const proto::DeleteTopicsRequest& decoded, const TopicInfo& topic) {
  const auto matches = [&](const auto& row) { return row.name == topic.name || row.topic_id == topic.id; };
  return std::ranges::count(decoded.topic_names, topic.name) > 0 || std::ranges::any_of(decoded.topics, matches);
}

// The controllers treat __remote_log_metadata as an ordinary topic. They do refuse a client that may not see it.
bool endangers_remote_records(Request& request, const auto& decoded) {
  const CatalogSnapshot& catalog = *request.here().catalog;
  const TopicInfo* topic = catalog.find(kRemoteMetadataTopic);
  if (topic == nullptr || !alters_topic(decoded, *topic)) return false;
  if (!authorize_quietly(request, Operation::kDescribe, ResourceType::kTopic, topic->name) &&
      !authorize_quietly(request, Operation::kDelete, ResourceType::kCluster, kClusterResource)) {
    return false;
  }
  return std::any_of(catalog.topics().begin(), catalog.topics().end(),
                     [](const auto& entry) { return entry.second->log_config.remote_topic; });
}

// A controller without an authorizer describes a new topic to every client.
void hide_unauthorized(const Request& /*request*/, auto& /*response*/) {}
void hide_unauthorized(const Request& request, proto::CreateTopicsResponse& response) {
  for (auto& topic : response.topics) {
    if (topic.error_code != 0) continue;
    if (authorize_quietly(request, Operation::kDescribeConfigs, ResourceType::kTopic, topic.name)) continue;
    topic.topic_config_error_code = static_cast<int16_t>(proto::ErrorCode::kTopicAuthorizationFailed);
    topic.num_partitions = -1;
    topic.replication_factor = -1;
    topic.configs = decltype(topic.configs)(std::in_place);
  }
}

template <class Decoded, class Response>
void relay(Forwarder& forwarder, Request& request) {
  const auto* decoded = request.decode<Decoded>();
  if (decoded == nullptr) return;
  int32_t timeout_ms = 0;
  if constexpr (requires { decoded->timeout_ms; }) timeout_ms = decoded->timeout_ms;
  const bool has_authorizer = request.here().authorizer != nullptr;
  auto respond = [&request, decoded](Response* response, const ForwardOutcome& outcome) {
    // The catalog may have changed meanwhile, so the audit log gets a new result.
    if (const MissingPermission missing = outcome.denied ? missing_permission(request, *decoded) : std::nullopt) {
      authorize(request, missing->operation, missing->type, missing->resource);
    }
    if (response == nullptr) return request.respond(Failure(outcome, request.arena()).response_to<Response>(*decoded));
    Audit(request).log(*decoded, *response);
    hide_unauthorized(request, *response);
    request.respond_large(*response);
  };
  if (endangers_remote_records(request, *decoded)) {
    return respond(nullptr, {proto::ErrorCode::kInvalidRequest,
                             "tiered topics need __remote_log_metadata as it is; repeat the request without it"});
  }
  proto::ErrorCode denial = proto::ErrorCode::kNone;
  if (const MissingPermission missing = has_authorizer ? missing_permission(request, *decoded) : std::nullopt) {
    denial = missing->type == ResourceType::kTopic ? proto::ErrorCode::kTopicAuthorizationFailed
                                                   : proto::ErrorCode::kClusterAuthorizationFailed;
  }
  hold_connection(request);
  forward_request<Response>(forwarder, request, request.body(), timeout_ms, respond, denial);
}

}  // namespace

void submit(Forwarder& forwarder, Request& request) {
  using enum proto::ApiKey;
  switch (request.api_key()) {
    case kAlterConfigs:
    case kIncrementalAlterConfigs:
      return forward_config_changes(request.here(), forwarder, request);
    case kCreateTopics:
      return relay<proto::CreateTopicsRequest, proto::CreateTopicsResponse>(forwarder, request);
    case kDeleteTopics:
      return relay<proto::DeleteTopicsRequest, proto::DeleteTopicsResponse>(forwarder, request);
    case kCreateAcls:
      return relay<proto::CreateAclsRequest, proto::CreateAclsResponse>(forwarder, request);
    case kDeleteAcls:
      return relay<proto::DeleteAclsRequest, proto::DeleteAclsResponse>(forwarder, request);
    case kCreatePartitions:
      return relay<proto::CreatePartitionsRequest, proto::CreatePartitionsResponse>(forwarder, request);
    case kCreateDelegationToken:
      return relay<proto::CreateDelegationTokenRequest, proto::CreateDelegationTokenResponse>(forwarder, request);
    case kRenewDelegationToken:
      return relay<proto::RenewDelegationTokenRequest, proto::RenewDelegationTokenResponse>(forwarder, request);
    case kExpireDelegationToken:
      return relay<proto::ExpireDelegationTokenRequest, proto::ExpireDelegationTokenResponse>(forwarder, request);
    case kElectLeaders:
      return relay<proto::ElectLeadersRequest, proto::ElectLeadersResponse>(forwarder, request);
    case kAlterPartitionReassignments:
      return relay<proto::AlterPartitionReassignmentsRequest, proto::AlterPartitionReassignmentsResponse>(forwarder,
                                                                                                          request);
    case kListPartitionReassignments:
      return relay<proto::ListPartitionReassignmentsRequest, proto::ListPartitionReassignmentsResponse>(forwarder,
                                                                                                        request);
    case kAlterClientQuotas:
      return relay<proto::AlterClientQuotasRequest, proto::AlterClientQuotasResponse>(forwarder, request);
    case kAlterUserScramCredentials:
      return relay<proto::AlterUserScramCredentialsRequest, proto::AlterUserScramCredentialsResponse>(forwarder,
                                                                                                      request);
    case kDescribeQuorum:
      return relay<proto::DescribeQuorumRequest, proto::DescribeQuorumResponse>(forwarder, request);
    case kUpdateFeatures:
      return relay<proto::UpdateFeaturesRequest, proto::UpdateFeaturesResponse>(forwarder, request);
    case kUnregisterBroker:
      return relay<proto::UnregisterBrokerRequest, proto::UnregisterBrokerResponse>(forwarder, request);
    case kAddRaftVoter:
      return relay<proto::AddRaftVoterRequest, proto::AddRaftVoterResponse>(forwarder, request);
    case kRemoveRaftVoter:
      return relay<proto::RemoveRaftVoterRequest, proto::RemoveRaftVoterResponse>(forwarder, request);
    case kUnregisterController:
      return relay<proto::UnregisterControllerRequest, proto::UnregisterControllerResponse>(forwarder, request);
    default:
      return request.close_connection("the controller does not serve this API");
  }
}

}  // namespace pelton::broker::forwarded_api
