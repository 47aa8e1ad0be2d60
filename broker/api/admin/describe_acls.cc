// DescribeAcls: the ACLs that a filter selects, grouped by resource pattern.

#include "proto/messages/describe_acls.h"

#include <span>
#include <utility>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/control/local/acl_search.h"
#include "broker/core/request/request.h"
#include "broker/core/shard/broker_shard.h"
#include "reactor/core/work_budget.h"

namespace pelton::broker::describe_acls_api {
namespace {

using proto::DescribeAclsResponse;

constexpr size_t kEncodedRowBytes = 16;

void respond_with_error(Request& request, AclError error) {
  DescribeAclsResponse response;
  response.error_code = static_cast<int16_t>(error.code);
  response.error_message = error.message;
  request.respond(response);
}

// The request owns the rows, which point into the ACLs that its search keeps alive.
struct AclRows {
  std::vector<DescribeAclsResponse::AclDescription> rows;
  std::vector<DescribeAclsResponse::DescribeAclsResource> resources;
};

void add_rows(BrokerShard& here, Request& request, AclRows& built) {
  const std::span<const StoredAcl* const> matches = AclSearch::of(request).matches();
  auto& [rows, resources] = built;
  rows.reserve(matches.size());  // The resources point into it.
  WorkStep step(here.shard.loop().budget());
  while (rows.size() < matches.size()) {
    if (step.must_yield()) {
      return request.continue_later(
          request.continuation([&built](BrokerShard& there, Request& its) { add_rows(there, its, built); }));
    }
    const AclBinding& acl = matches[rows.size()]->binding;
    const AclBinding* previous = rows.empty() ? nullptr : &matches[rows.size() - 1]->binding;
    if (previous == nullptr || previous->type != acl.type || previous->pattern != acl.pattern ||
        previous->name != acl.name) {
      resources.push_back({.resource_type = std::to_underlying(acl.type),
                           .resource_name = acl.name,
                           .pattern_type = std::to_underlying(acl.pattern)});
    }
    rows.push_back({.principal = acl.principal,
                    .host = acl.host,
                    .operation = std::to_underlying(acl.operation),
                    .permission_type = std::to_underlying(acl.permission)});
    resources.back().acls = std::span(rows).last(resources.back().acls.size() + 1);
  }
  DescribeAclsResponse response;
  response.resources = resources;
  request.respond_large(response);
}

void respond_with_matches(BrokerShard& here, Request& request) {
  const AclSearch& search = AclSearch::of(request);
  if (search.error()) return respond_with_error(request, search.error());
  auto& built = request.make_state<AclRows>();
  built.resources.reserve(search.matches().size());
  add_rows(here, request, built);
}

}  // namespace

void handle(BrokerShard&, Request& request) {
  const auto* decoded = request.decode<proto::DescribeAclsRequest>();
  if (decoded == nullptr) return;
  const auto& filter = request.make_state<AclFilter>(read_acl_filter(*decoded));
  if (has_unknown_code(filter)) return request.close_connection("its ACL filter has the code UNKNOWN");
  if (AclError error = check_acl_access(request, Operation::kDescribe)) return respond_with_error(request, error);
  AclSearch::start(request, {&filter, 1}, kEncodedRowBytes, &respond_with_matches);
}

}  // namespace pelton::broker::describe_acls_api
