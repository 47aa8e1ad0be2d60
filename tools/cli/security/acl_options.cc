#include "tools/cli/security/acl_options.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>
#include <optional>
#include <span>
#include <string_view>

#include "tools/cli/connection/clients.h"

namespace pelton::cli {
namespace {

using client::AclFilter;
using client::AclOperation;
using client::AclPatternType;
using client::AclPermission;
using client::AclResourceType;
using AclNames = std::span<const std::string_view>;

// Each list starts with the name of the number 1.
constexpr std::string_view kResourceTypeNames[] = {
    "Any", "Topic", "Group", "Cluster", "TransactionalId", "DelegationToken", "User",
};
constexpr std::string_view kPatternTypeNames[] = {"any", "match", "literal", "prefixed"};
constexpr std::string_view kOperationNames[] = {
    "Any",
    "All",
    "Read",
    "Write",
    "Create",
    "Delete",
    "Alter",
    "Describe",
    "ClusterAction",
    "DescribeConfigs",
    "AlterConfigs",
    "IdempotentWrite",
    "CreateTokens",
    "DescribeTokens",
    "TwoPhaseCommit",
};
constexpr std::string_view kPermissionNames[] = {"Any", "Deny", "Allow"};

std::string name_in(AclNames names, auto value) {
  int number = static_cast<int>(value);
  return number >= 1 && number <= std::ssize(names) ? std::string(names[number - 1]) : std::to_string(number);
}

// Ignores case and underscores, so DescribeConfigs and DESCRIBE_CONFIGS are the same name.
template <class Enum>
Enum parse_acl_name(Arguments& arguments, std::string_view option, const std::string& text, AclNames names) {
  std::string letters = text;
  std::erase(letters, '_');
  auto lower = [](unsigned char c) { return std::tolower(c); };
  for (size_t i = 0; i < names.size(); ++i) {
    if (std::ranges::equal(letters, names[i], {}, lower, lower)) return static_cast<Enum>(i + 1);
  }
  arguments.fail(fmt::format("{} must be one of {}, not '{}'", option, fmt::join(names, ", "), text));
  return Enum::kAny;
}

// Returns whether a broker ever checks the operation on this type of resource.
bool is_checked(AclOperation operation, AclResourceType type) {
  using enum AclOperation;
  auto is_in = [&](std::initializer_list<AclOperation> list) { return std::ranges::count(list, operation) > 0; };
  if (type == AclResourceType::kUser) return is_in({kAll, kCreateTokens, kDescribeTokens});
  if (is_in({kAll, kDescribe})) return true;
  if (type == AclResourceType::kDelegationToken) return false;
  if (type == AclResourceType::kTransactionalId) return is_in({kWrite, kTwoPhaseCommit});
  if (is_in({kDescribeConfigs, kAlterConfigs})) return true;
  if (type == AclResourceType::kTopic) return is_in({kRead, kWrite, kCreate, kDelete, kAlter});
  if (type == AclResourceType::kGroup) return is_in({kRead, kDelete});
  return is_in({kCreate, kAlter, kClusterAction, kIdempotentWrite});
}

// Returns filters in which only the resource is set.
std::vector<AclFilter> read_acl_resources(Arguments& arguments, AclUse use) {
  constexpr std::string_view kOption = "--resource-pattern-type";
  auto pattern =
      parse_acl_name<AclPatternType>(arguments, kOption, arguments.text(kOption, "literal"), kPatternTypeNames);
  if (use == AclUse::kAdd && pattern != AclPatternType::kLiteral && pattern != AclPatternType::kPrefixed) {
    arguments.fail("--resource-pattern-type must be literal or prefixed for a new ACL");
  }
  std::vector<AclFilter> resources;
  auto add = [&](std::string_view option, AclResourceType type) {
    for (const std::string& name : arguments.texts(option)) {
      bool is_wildcard = name == "*" && pattern == AclPatternType::kLiteral;
      if (use == AclUse::kAdd && name.ends_with('*') && !is_wildcard) {
        arguments.fail(
            fmt::format("'*' is a wildcard only as a whole literal name; for a prefix, omit it from '{}' "
                        "and use --resource-pattern-type prefixed",
                        name));
      }
      if (use == AclUse::kAdd && type == AclResourceType::kUser && !is_wildcard && !name.contains(':')) {
        arguments.fail(fmt::format("{} needs the form User:NAME, not '{}'", option, name));
      }
      resources.push_back({type, name, pattern});
    }
  };
  add("--topic", AclResourceType::kTopic);
  add("--group", AclResourceType::kGroup);
  add("--transactional-id", AclResourceType::kTransactionalId);
  add("--delegation-token", AclResourceType::kDelegationToken);
  add("--user-principal", AclResourceType::kUser);
  if (arguments.has("--cluster")) {
    resources.push_back(
        {AclResourceType::kCluster, "kafka-cluster", use == AclUse::kAdd ? AclPatternType::kLiteral : pattern});
  }
  if (!resources.empty()) return resources;
  if (use == AclUse::kAdd) {
    arguments.fail(
        "one of --topic, --group, --transactional-id, --delegation-token, --user-principal and --cluster is required");
  }
  if (pattern == AclPatternType::kMatch)
    arguments.fail("--resource-pattern-type match needs a resource, such as --topic");
  return {{.pattern_type = arguments.has(kOption) ? pattern : AclPatternType::kAny}};
}

// Returns filters in which only the principal, the host and the permission are set.
std::vector<AclFilter> read_acl_principals(Arguments& arguments, AclUse use) {
  std::vector<AclFilter> principals;
  auto add = [&](std::string_view option, std::string_view host_option, AclPermission permission) {
    if (arguments.has(host_option) && !arguments.has(option)) {
      arguments.fail(fmt::format("{} needs {}", host_option, option));
    }
    std::vector<std::optional<std::string>> hosts;
    for (const std::string& host : arguments.texts(host_option)) hosts.emplace_back(host);
    if (hosts.empty()) hosts.push_back(use == AclUse::kAdd ? std::optional<std::string>("*") : std::nullopt);
    for (const std::string& principal : arguments.texts(option)) {
      size_t colon = principal.find(':');
      bool is_incomplete = use == AclUse::kAdd && (colon == 0 || colon + 1 == principal.size());
      if (colon == std::string::npos || is_incomplete) {
        arguments.fail(fmt::format("{} needs the form User:NAME, not '{}'", option, principal));
      }
      for (const auto& host : hosts)
        principals.push_back({.principal = principal, .host = host, .permission = permission});
    }
  };
  add("--allow-principal", "--allow-host", AclPermission::kAllow);
  add("--deny-principal", "--deny-host", AclPermission::kDeny);
  add("--principal", "", AclPermission::kAny);
  if (!principals.empty()) return principals;
  if (use == AclUse::kAdd) arguments.fail("--allow-principal or --deny-principal is required");
  return {AclFilter{}};
}

void check_acl_roles(Arguments& arguments) {
  for (std::string_view role : {"--producer", "--consumer"}) {
    arguments.exclusive({role, "--operation"});
    arguments.exclusive({role, "--deny-principal"});
    arguments.exclusive({role, "--cluster"});
    if (arguments.has(role) && !arguments.has("--topic")) arguments.fail(fmt::format("{} needs --topic", role));
  }
  bool producer = arguments.has("--producer"), consumer = arguments.has("--consumer");
  if (consumer && !arguments.has("--group")) arguments.fail("--consumer needs --group");
  if (producer && !consumer && arguments.has("--group")) arguments.fail("--group needs --consumer, not --producer");
  if ((producer || consumer) && (arguments.has("--delegation-token") || arguments.has("--user-principal"))) {
    arguments.fail("--delegation-token and --user-principal need --operation, not --producer or --consumer");
  }
  if (consumer && !producer && arguments.has("--transactional-id")) {
    arguments.fail("--transactional-id needs --producer, not --consumer");
  }
}

std::vector<AclOperation> read_acl_operations(Arguments& arguments, AclUse use, AclResourceType type) {
  using enum AclOperation;
  std::vector<AclOperation> operations;
  for (const std::string& name : arguments.texts("--operation")) {
    operations.push_back(parse_acl_name<AclOperation>(arguments, "--operation", name, kOperationNames));
    if (use == AclUse::kAdd && !is_checked(operations.back(), type)) {
      arguments.fail(fmt::format("the operation {} does not apply to a resource of type {}", name, acl_name(type)));
    }
  }
  bool is_topic = type == AclResourceType::kTopic;
  if (arguments.has("--producer")) {
    if (is_topic) operations.push_back(kCreate);
    if (type != AclResourceType::kGroup) operations.insert(operations.end(), {kWrite, kDescribe});
  }
  if (arguments.has("--consumer")) {
    if (is_topic) operations.push_back(kDescribe);
    if (type != AclResourceType::kTransactionalId) operations.push_back(kRead);
  }
  if (!operations.empty()) return operations;
  if (use == AclUse::kAdd) arguments.fail("one of --operation, --producer and --consumer is required");
  return {kAny};
}

}  // namespace

std::vector<Option> acl_options(AclUse use) {
  bool adds = use == AclUse::kAdd;
  std::vector<Option> options = {
      {"--topic", "TOPIC", "A topic. The name '*' stands for every topic.", true},
      {"--group", "GROUP", "A group. The name '*' stands for every group.", true},
      {"--transactional-id", "ID", "A transactional ID. The name '*' stands for every ID.", true},
      {"--delegation-token", "ID", "A delegation token. Describe reveals its HMAC.", true},
      {"--user-principal", "PRINCIPAL", "An owner of tokens, for CreateTokens and DescribeTokens.", true},
      {"--cluster", "", "The cluster."},
      {"--resource-pattern-type", "TYPE",
       adds ? "Whether the names are literal (the default) or prefixed."
            : "literal (default with a name), prefixed, any, or match for all that apply to a name."},
      {"--allow-principal", "PRINCIPAL", "A principal that is allowed, such as User:alice or User:*.", true},
      {"--deny-principal", "PRINCIPAL", "A principal that is denied.", true},
      {"--allow-host", "ADDRESS", "A client address for --allow-principal (default: all).", true},
      {"--deny-host", "ADDRESS", "A client address for --deny-principal (default: all).", true},
      {"--operation", "OPERATION", "An operation, such as Read, Write, Describe, AlterConfigs or All.", true},
      {"--producer", "", "Write, Describe and Create on the topics; Write and Describe on transactional IDs."},
      {"--consumer", "", "Read and Describe on the topics, and Read on the groups."},
  };
  if (!adds) options.push_back({"--principal", "PRINCIPAL", "A principal that is allowed or denied.", true});
  return options;
}

std::vector<AclFilter> read_acl_options(Arguments& arguments, AclUse use) {
  check_acl_roles(arguments);
  std::vector<AclFilter> resources = read_acl_resources(arguments, use);
  std::vector<AclFilter> principals = read_acl_principals(arguments, use);
  // A role consists of permissions, so deleting it must not lift a denial.
  bool is_role = arguments.has("--producer") || arguments.has("--consumer");
  std::vector<AclFilter> filters;
  for (const AclFilter& resource : resources) {
    for (AclOperation operation : read_acl_operations(arguments, use, resource.resource_type)) {
      for (const AclFilter& client : principals) {
        filters.push_back({resource.resource_type, resource.resource_name, resource.pattern_type, client.principal,
                           client.host, operation, is_role ? AclPermission::kAllow : client.permission});
      }
    }
  }
  return filters;
}

std::vector<client::Acl> read_new_acls(Arguments& arguments) {
  std::vector<client::Acl> acls;
  for (const AclFilter& filter : read_acl_options(arguments, AclUse::kAdd)) {
    if (arguments.error()) break;
    acls.push_back({filter.resource_type, *filter.resource_name, filter.pattern_type, *filter.principal, *filter.host,
                    filter.operation, filter.permission});
  }
  return acls;
}

Error explain_acl_error(const Error& error, std::string_view permission) {
  if (error.code() != ErrorCode::kSecurityDisabled) return explain_denial(error, permission);
  return {error.code(), "the broker has no authorizer, so it does not use ACLs; set its authorizer.class.name"};
}

std::string acl_name(AclResourceType type) { return name_in(kResourceTypeNames, type); }
std::string acl_name(AclPatternType type) { return name_in(kPatternTypeNames, type); }
std::string acl_name(AclOperation operation) { return name_in(kOperationNames, operation); }
std::string acl_name(AclPermission permission) { return name_in(kPermissionNames, permission); }

}  // namespace pelton::cli
