// AclSearch: the first phase of DescribeAcls and DeleteAcls, which finds the ACLs that the request's filters select.
// It searches one snapshot on the request's home shard, over as many event loop iterations as that takes.
//
// It is the state of its request, and it keeps the ACLs that it found alive until the response has been sent.
//
// The search is outside the catalog writer because its cost can be the number of filters times the number of ACLs.
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "broker/core/acl/acl_scan.h"
#include "broker/core/request/request.h"
#include "broker/network/net/large_answers.h"

namespace pelton::broker {

struct AclError {
  proto::ErrorCode code = proto::ErrorCode::kNone;
  std::string_view message;

  explicit operator bool() const { return code != proto::ErrorCode::kNone; }
};

// Returns why a request that needs `operation` on the cluster may not use the ACLs.
AclError check_acl_access(const Request& request, Operation operation);

// Reads the filter of a DescribeAcls or DeleteAcls request.
template <class Fields>
AclFilter read_acl_filter(const Fields& fields) {
  return {.type = ResourceType{fields.resource_type_filter},
          .name = fields.resource_name_filter,
          .pattern = PatternType{fields.pattern_type_filter},
          .principal = fields.principal_filter,
          .host = fields.host_filter,
          .operation = Operation{fields.operation},
          .permission = Permission{fields.permission_type}};
}

class AclSearch {
 public:
  using Done = std::function<void(BrokerShard& here, Request& request)>;

  // `row_bytes` is the size of an ACL in the response, apart from its texts. `done` runs on the home shard when the
  // response may be built, unless the client has disconnected.
  static void start(Request& request, std::span<const AclFilter> filters, size_t row_bytes, Done done);
  static AclSearch& of(Request& request) { return *static_cast<AclSearch*>(request.state); }

  AclSearch(Request& request, std::span<const AclFilter> filters, size_t row_bytes, Done done);

  // If there is an error, the matches are incomplete and must not be used.
  AclError error() const { return error_; }
  std::span<const AclFilter> filters() const { return filters_; }
  std::span<const StoredAcl* const> matches() const { return found_; }
  std::span<const StoredAcl* const> matches(size_t filter) const;

 private:
  static void resume(BrokerShard& here, Request& request);
  bool search(WorkBudget& budget);

  std::shared_ptr<const AclStore> acls_;
  std::span<const AclFilter> filters_;
  size_t row_bytes_;
  Done done_;
  LargeAnswer response_;
  std::optional<AclScan> scan_;
  std::vector<const StoredAcl*> found_;
  std::vector<size_t> ends_;  // It has the end in found_ for each filter that is complete.
  size_t response_bytes_ = 0;
  AclError error_;
};

}  // namespace pelton::broker
