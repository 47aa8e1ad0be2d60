// The admin client's operations on ACLs.
#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <string>
#include <string_view>

#include "client/admin/admin_core.h"
#include "client/admin/admin_results.h"
#include "client/call/queries.h"
#include "pelton/admin.h"
#include "proto/messages/create_acls.h"
#include "proto/messages/delete_acls.h"
#include "proto/messages/describe_acls.h"
#include "reactor/base/printable.h"

namespace pelton::client {
namespace {

// Brokers accept at most 10,000 changes in a request.
constexpr size_t kCreationsPerRequest = 1000;
// Apache Kafka's controller compares each filter with every ACL, and handles no other event until the request ends.
constexpr size_t kDeletionsPerRequest = 100;
// Each listed ACL gets a copy of its resource's name, so this limit keeps a response from multiplying its size.
constexpr size_t kMaxListedNameBytes = size_t{256} << 20;

// An ACL and the three kinds of filter have the same fields in the same order.
template <class Encoded, class Source>
Encoded encode_acl(const Source& acl) {
  return {static_cast<int8_t>(acl.resource_type),
          acl.resource_name,
          static_cast<int8_t>(acl.pattern_type),
          acl.principal,
          acl.host,
          static_cast<int8_t>(acl.operation),
          static_cast<int8_t>(acl.permission)};
}

// Apache Kafka closes the connection if a request contains the value 0, which means "unknown".
template <class Source>
Error check_acl_enums(const Source& acl, int lowest) {
  int smallest = std::min({static_cast<int>(acl.resource_type), static_cast<int>(acl.pattern_type),
                           static_cast<int>(acl.operation), static_cast<int>(acl.permission)});
  if (smallest >= lowest) return {};
  return {ErrorCode::kInvalidArgument, "an ACL needs a specific resource type, pattern type, operation and permission"};
}

// A filter with kAny or kMatch would delete more than one ACL.
Error check_acl(const Acl& acl) {
  if (acl.pattern_type == AclPatternType::kMatch) {
    return {ErrorCode::kInvalidArgument, "only a filter can have the pattern type kMatch"};
  }
  if (Error error = check_acl_enums(acl, static_cast<int>(AclOperation::kAny) + 1)) return error;
  // Brokers decide whether a field may be empty, so that every ACL that they list can be deleted.
  if (std::max({acl.resource_name.size(), acl.principal.size(), acl.host.size()}) <= INT16_MAX) return {};
  return {ErrorCode::kInvalidArgument, "a resource name, principal or host must have at most 32767 bytes"};
}

Error acl_result_error(const proto::CreateAclsResponse::AclCreationResult& result, std::string_view context) {
  return detail::result_error(result, context);
}

Error acl_result_error(const proto::DeleteAclsResponse::DeleteAclsFilterResult& result, std::string_view context) {
  for (const auto& match : result.matching_acls) {
    if (Error error = detail::result_error(match, context)) return error;
  }
  return detail::result_error(result, context);
}

// Sends the ACLs in batches. Creating or deleting one exact ACL twice has the same result, so a batch can be repeated.
template <class Request, class Entry, class Reply, auto kResults>
Error change_acls(detail::AdminCore& core, std::span<const Acl> acls, size_t batch_size, std::string_view action) {
  for (const Acl& acl : acls) {
    if (Error error = check_acl(acl)) return error;
  }
  for (size_t start = 0; start < acls.size(); start += batch_size) {
    std::span<const Acl> batch = acls.subspan(start, std::min(batch_size, acls.size() - start));
    std::vector<Entry> entries;
    for (const Acl& acl : batch) entries.push_back(encode_acl<Entry>(acl));
    size_t succeeded = 0;
    Error outcome = core.change([&](detail::Call& call) {
      auto write = [&](int16_t, auto send) { send(Request{entries}); };
      auto read = [&](const Reply& reply, int16_t) {
        if ((reply.*kResults).size() != batch.size()) return call.fail(detail::incomplete_response("ACL"));
        succeeded = 0;
        for (size_t i = 0; i < batch.size(); ++i) {
          std::string context = fmt::format("{} an ACL of {} on {}", action, printable(batch[i].principal),
                                            printable(batch[i].resource_name));
          if (Error error = acl_result_error((reply.*kResults)[i], context)) {
            call.fail(error);
          } else {
            ++succeeded;
          }
        }
      };
      call.request<Request, Reply>(detail::kAnyBroker, Request::kMaxVersion, write, read);
    });
    if (!outcome) continue;
    if (start + succeeded == 0) return outcome;
    return {outcome.code(),
            fmt::format("{} ({} of the {} changes were applied)", outcome.message(), start + succeeded, acls.size())};
  }
  return {};
}

}  // namespace

Expected<std::vector<Acl>> Admin::list_acls(const AclFilter& filter) {
  using Request = proto::DescribeAclsRequest;
  if (Error error = check_acl_enums(filter, static_cast<int>(AclOperation::kAny))) return error;
  for (const auto* text : {&filter.resource_name, &filter.principal, &filter.host}) {
    if (Error error = *text ? detail::check_name("name in an ACL filter", **text) : Error()) return error;
  }
  return core_->query<std::vector<Acl>>([&](detail::Call& call, std::vector<Acl>& result) {
    auto write = [&](int16_t, auto send) { send(encode_acl<Request>(filter)); };
    auto read = [&](const proto::DescribeAclsResponse& reply, int16_t) {
      if (Error error = detail::result_error(reply, "listing ACLs")) return call.fail(error);
      size_t name_bytes = 0;
      for (const auto& resource : reply.resources) {
        name_bytes += resource.resource_name.size() * resource.acls.size();
        if (name_bytes > kMaxListedNameBytes) {
          return call.fail({ErrorCode::kMalformedResponse, "the list of ACLs is too large; use a narrower filter"});
        }
        for (const auto& entry : resource.acls) {
          result.push_back({static_cast<AclResourceType>(resource.resource_type), std::string(resource.resource_name),
                            static_cast<AclPatternType>(resource.pattern_type), std::string(entry.principal),
                            std::string(entry.host), static_cast<AclOperation>(entry.operation),
                            static_cast<AclPermission>(entry.permission_type)});
        }
      }
      std::sort(result.begin(), result.end());
    };
    call.request<Request, proto::DescribeAclsResponse>(detail::kAnyBroker, Request::kMaxVersion, write, read);
  });
}

Error Admin::create_acls(const std::vector<Acl>& acls) {
  using Request = proto::CreateAclsRequest;
  using Reply = proto::CreateAclsResponse;
  return change_acls<Request, Request::AclCreation, Reply, &Reply::results>(*core_, acls, kCreationsPerRequest,
                                                                            "creating");
}

Error Admin::delete_acls(const std::vector<Acl>& acls) {
  using Request = proto::DeleteAclsRequest;
  using Reply = proto::DeleteAclsResponse;
  return change_acls<Request, Request::DeleteAclsFilter, Reply, &Reply::filter_results>(
      *core_, acls, kDeletionsPerRequest, "deleting");
}

}  // namespace pelton::client
