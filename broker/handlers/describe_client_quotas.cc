// DescribeClientQuotas: there are none, but what is asked is checked.

#include "proto/messages/describe_client_quotas.h"

#include <algorithm>

#include "broker/auth/authorize.h"
#include "broker/handlers/handlers.h"
#include "broker/request/request.h"

namespace pelton::broker::describe_client_quotas_api {
namespace {

using proto::DescribeClientQuotasRequest;
using proto::DescribeClientQuotasResponse;
using proto::ErrorCode;
using Component = DescribeClientQuotasRequest::ComponentData;

enum class MatchType : int8_t { kExact = 0, kDefault = 1, kSpecified = 2 };

struct Fault {
  ErrorCode error = ErrorCode::kNone;
  std::string_view why;
};

Fault check(const Component& component) {
  std::string_view type = component.entity_type;
  if (type.empty()) return {ErrorCode::kInvalidRequest, "an entity type is empty"};
  if (type != "user" && type != "client-id" && type != "ip")
    return {ErrorCode::kUnsupportedVersion, "the entity type must be user, client-id or ip"};
  switch (static_cast<MatchType>(component.match_type)) {
    case MatchType::kExact:
      if (component.match) return {};
      return {ErrorCode::kInvalidRequest, "an exact match needs a name"};
    case MatchType::kDefault:
    case MatchType::kSpecified:
      if (!component.match) return {};
      return {ErrorCode::kInvalidRequest, "only an exact match may specify a name"};
  }
  return {ErrorCode::kInvalidRequest, "unknown match type"};
}

Fault check(std::span<const Component> components) {
  auto count = [&](std::string_view type) { return std::ranges::count(components, type, &Component::entity_type); };
  for (size_t i = 0; i < components.size(); ++i) {
    // Three types there are: a longer list has one twice.
    bool again = std::ranges::count(components.first(i), components[i].entity_type, &Component::entity_type) > 0;
    if (again) return {ErrorCode::kInvalidRequest, "an entity type appears twice in the filter"};
    if (Fault fault = check(components[i]); fault.error != ErrorCode::kNone) return fault;
  }
  if (count("ip") > 0 && components.size() > 1)
    return {ErrorCode::kInvalidRequest, "ip cannot be combined with user or client-id"};
  return {};
}

}  // namespace

void handle(BrokerShard&, Request& request) {
  const auto* asked = request.decode<DescribeClientQuotasRequest>();
  if (asked == nullptr) return;
  bool allowed = authorize(request, Operation::kDescribeConfigs, ResourceType::kCluster, kClusterResource);
  Fault fault = allowed ? check(asked->components)
                        : Fault{ErrorCode::kClusterAuthorizationFailed, "not authorized to describe client quotas"};
  DescribeClientQuotasResponse response;
  response.error_code = proto::wire(fault.error);
  if (fault.error == ErrorCode::kNone) {
    response.error_message = std::nullopt;
    response.entries.emplace();
  } else {
    response.error_message = fault.why;
    response.entries = std::nullopt;
  }
  request.respond(response);
}

}  // namespace pelton::broker::describe_client_quotas_api
