// DescribeClientQuotas: lists the quotas of the entities that match a filter.

#include "proto/messages/describe_client_quotas.h"

#include <algorithm>
#include <memory>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/core/metadata/client_quotas.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/large_answers.h"
#include "broker/security/auth/authorize.h"
#include "reactor/core/work_budget.h"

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
    // There are three types, so the loop ends after at most four components.
    bool again = std::ranges::count(components.first(i), components[i].entity_type, &Component::entity_type) > 0;
    if (again) return {ErrorCode::kInvalidRequest, "an entity type appears twice in the filter"};
    if (Fault fault = check(components[i]); fault.error != ErrorCode::kNone) return fault;
  }
  if (count("ip") > 0 && components.size() > 1)
    return {ErrorCode::kInvalidRequest,
            "Invalid entity filter component combination: ip cannot be combined with user or client-id"};
  return {};
}

bool matches(const QuotaEntity& entity, const DescribeClientQuotasRequest& filter) {
  for (const auto& [type, member] : kQuotaEntityTypes) {
    const QuotaEntity::Part& part = entity.*member;
    auto component = std::ranges::find(filter.components, type, &Component::entity_type);
    if (component == filter.components.end()) {
      if (filter.strict && part.scope != QuotaScope::kAbsent) return false;
      continue;
    }
    auto match_type = static_cast<MatchType>(component->match_type);
    if (part.scope == QuotaScope::kAbsent) return false;
    if (match_type == MatchType::kDefault && part.scope != QuotaScope::kDefault) return false;
    if (match_type == MatchType::kExact && (part.scope != QuotaScope::kNamed || part.name != *component->match))
      return false;
  }
  return true;
}

DescribeClientQuotasResponse::EntryData describe(proto::Arena& arena, const QuotaEntity& entity,
                                                 const QuotaValues& values) {
  auto parts = arena.array<DescribeClientQuotasResponse::EntityData>(kQuotaEntityTypes.size());
  size_t part_count = 0;
  for (const auto& [type, member] : kQuotaEntityTypes) {
    const QuotaEntity::Part& part = entity.*member;
    if (part.scope == QuotaScope::kAbsent) continue;
    parts[part_count++] = {type, part.scope == QuotaScope::kNamed ? std::optional(part.name) : std::nullopt};
  }
  auto quotas = arena.array<DescribeClientQuotasResponse::ValueData>(kQuotaTypes);
  size_t quota_count = 0;
  for (size_t i = 0; i < kQuotaTypes; ++i)
    if (values[i]) quotas[quota_count++] = {name(static_cast<QuotaType>(i)), *values[i]};
  return {.entity = parts.first(part_count), .values = quotas.first(quota_count)};
}

struct QuotaListing {
  const DescribeClientQuotasRequest* filter;
  std::shared_ptr<const ClientQuotas> quotas;
  ClientQuotas::Entities::Iterator next;
  std::vector<DescribeClientQuotasResponse::EntryData> entries;
};

void respond(BrokerShard& here, Request& request) {
  auto& [filter, quotas, next, entries] = *static_cast<QuotaListing*>(request.state);
  WorkStep step(here.shard.loop().budget());
  for (; next != quotas->entities().end(); ++next) {
    if (step.must_yield()) return request.continue_later(&respond);
    const QuotaEntity entity = view_of(next->first);
    if (matches(entity, *filter)) entries.push_back(describe(request.arena(), entity, next->second));
  }
  request.respond_large(DescribeClientQuotasResponse{.error_message = std::nullopt, .entries = entries});
}

}  // namespace

void handle(BrokerShard& here, Request& request) {
  auto* asked = request.decode<DescribeClientQuotasRequest>();
  if (asked == nullptr) return;
  bool allowed = authorize(request, Operation::kDescribeConfigs, ResourceType::kCluster, kClusterResource);
  Fault fault = allowed ? check(asked->components)
                        : Fault{ErrorCode::kClusterAuthorizationFailed, "not authorized to describe client quotas"};
  if (fault.error != ErrorCode::kNone) {
    return request.respond(DescribeClientQuotasResponse{
        .error_code = proto::wire(fault.error), .error_message = fault.why, .entries = std::nullopt});
  }
  constexpr size_t kBytesPerEntity = 512;  // This covers the entry in the arena and its encoding, without the names.
  const ClientQuotas& quotas = *here.catalog->client_quotas();
  request.state =
      &request.make_state<QuotaListing>(asked, here.catalog->client_quotas(), quotas.entities().begin());
  auto& large = request.make_state<LargeAnswer>(request);
  if (large.must_begin(quotas.entities().size() * kBytesPerEntity + quotas.total_name_bytes()))
    return large.begin(&respond);
  respond(here, request);
}

}  // namespace pelton::broker::describe_client_quotas_api
