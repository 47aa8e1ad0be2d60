#include "broker/core/acl/acl_binding.h"

#include <array>
#include <utility>

#include "broker/core/acl/host_key.h"

namespace pelton::broker {
namespace {

constexpr size_t kMaxAclTextBytes = 4096;

template <class Code>
bool code_matches(Code filter, Code code) {
  return filter == Code::kAny || filter == code;
}

bool pattern_matches(const AclFilter& filter, const AclBinding& acl) {
  if (filter.pattern != PatternType::kMatch) {
    return code_matches(filter.pattern, acl.pattern) && filter.name.value_or(acl.name) == acl.name;
  }
  if (!filter.name) return true;
  if (acl.pattern == PatternType::kLiteral) return acl.name == *filter.name || acl.name == kAclWildcard;
  return filter.name->starts_with(acl.name);
}

}  // namespace

bool AclFilter::matches(const AclBinding& acl) const {
  return code_matches(type, acl.type) && code_matches(operation, acl.operation) &&
         code_matches(permission, acl.permission) && pattern_matches(*this, acl) &&
         principal.value_or(acl.principal) == acl.principal && host.value_or(acl.host) == acl.host;
}

bool AclFilter::has_valid_codes() const {
  auto is_valid = []<class Code>(Code code) { return code == Code::kAny || is_specific(code); };
  return is_valid(type) && (is_valid(pattern) || pattern == PatternType::kMatch) && is_valid(operation) &&
         is_valid(permission);
}

std::string_view check_new_acl(const AclBinding& acl) {
  if (acl.type == ResourceType::kCluster && acl.name != kClusterResource) {
    return "the name of the cluster resource must be kafka-cluster";
  }
  if (acl.name.empty()) return "the resource name must not be empty";
  if (!is_specific(acl.type)) return "the resource type is not valid in an ACL";
  if (!is_specific(acl.pattern)) return "the pattern type must be LITERAL or PREFIXED";
  if (!is_specific(acl.operation)) return "the operation is not valid in an ACL";
  if (!is_specific(acl.permission)) return "the permission type must be ALLOW or DENY";
  if (!acl.principal.contains(':')) return "the principal must have the form type:name, such as User:alice";
  if (acl.host.empty()) return "the host must not be empty; * stands for every host";
  if (acl.text_bytes() > kMaxAclTextBytes) return "the resource name, principal and host exceed 4096 bytes together";
  if (acl.host.contains('/') && !HostKey::of_acl(acl.host).is_valid()) {
    return "the host is not a valid CIDR range, such as 10.0.0.0/8 or 2001:db8::/32";
  }
  return {};
}

std::string_view name_of(Operation operation) {
  static constexpr auto kNames = std::to_array<std::string_view>(
      {"Unknown", "Any", "All", "Read", "Write", "Create", "Delete", "Alter", "Describe", "ClusterAction",
       "DescribeConfigs", "AlterConfigs", "IdempotentWrite", "CreateTokens", "DescribeTokens", "TwoPhaseCommit"});
  return kNames[is_specific(operation) ? std::to_underlying(operation) : 0];
}

std::string_view name_of(ResourceType type) {
  static constexpr auto kNames = std::to_array<std::string_view>(
      {"Unknown", "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User"});
  return kNames[is_specific(type) ? std::to_underlying(type) : 0];
}

}  // namespace pelton::broker
