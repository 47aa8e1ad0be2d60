// DescribeAcls: the ACLs that a filter selects, grouped by resource pattern.

#include "proto/messages/describe_acls.h"

#include <span>
#include <utility>
#include <vector>

#include "broker/api/services/handlers.h"
#include "broker/control/local/acl_search.h"
#include "broker/core/request/request.h"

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

void respond_with_matches(BrokerShard&, Request& request) {
  const AclSearch& search = AclSearch::of(request);
  if (search.error()) return respond_with_error(request, search.error());
  std::vector<DescribeAclsResponse::AclDescription> rows(search.matches().size());
  std::vector<DescribeAclsResponse::DescribeAclsResource> resources;
  const AclBinding* previous = nullptr;
  size_t first = 0;
  for (size_t i = 0; i < rows.size(); ++i) {
    const AclBinding& acl = search.matches()[i]->binding;
    if (previous == nullptr || previous->type != acl.type || previous->pattern != acl.pattern ||
        previous->name != acl.name) {
      resources.push_back({.resource_type = std::to_underlying(acl.type),
                           .resource_name = acl.name,
                           .pattern_type = std::to_underlying(acl.pattern)});
      first = i;
    }
    rows[i] = {.principal = acl.principal,
               .host = acl.host,
               .operation = std::to_underlying(acl.operation),
               .permission_type = std::to_underlying(acl.permission)};
    resources.back().acls = std::span(rows).subspan(first, i + 1 - first);
    previous = &acl;
  }
  DescribeAclsResponse response;
  response.resources = resources;
  request.respond(response);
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
