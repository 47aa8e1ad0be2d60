#include "tools/cli/apply/declared_acls.h"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/core/acl/acl_binding.h"
#include "tools/cli/rules/name_warnings.h"
#include "tools/cli/security/acl_options.h"

namespace pelton::cli {
namespace {

// The lists of an entry multiply.
constexpr double kMaxDeclaredAcls = 100'000;

// Each key of an entry represents an option of `acl add`.
constexpr std::pair<std::string_view, std::string_view> kAclKeys[] = {
    {"principal", "--allow-principal"},
    {"host", "--allow-host"},
    {"denyPrincipal", "--deny-principal"},
    {"denyHost", "--deny-host"},
    {"topic", "--topic"},
    {"group", "--group"},
    {"transactionalId", "--transactional-id"},
    {"delegationToken", "--delegation-token"},
    {"userPrincipal", "--user-principal"},
    {"cluster", "--cluster"},
    {"patternType", "--resource-pattern-type"},
    {"operations", "--operation"},
    {"producer", "--producer"},
    {"consumer", "--consumer"},
};

// Reports a usage error of `acl add` in terms of the keys, at the key with which its message starts.
void fail_with_acl_keys(YamlFields& fields, std::string message) {
  std::string_view subject;
  for (const auto& [key, option] : kAclKeys) {
    if (message.starts_with(option)) subject = key;
    for (size_t at = message.find(option); at != std::string::npos; at = message.find(option, at)) {
      message.replace(at, option.size(), fmt::format("'{}'", key));
    }
  }
  fields.fail(subject, std::move(message));
}

// CreateAcls has no dry run, so the broker's rules are applied here.
bool check_declared_acl(YamlFields& fields, const client::Acl& acl, bool forced) {
  if (std::string warning = forced ? "" : host_warning(acl.host); !warning.empty()) {
    fields.fail(acl.permission == client::AclPermission::kDeny ? "denyHost" : "host", std::move(warning));
    return false;
  }
  if (!forced && acl.resource_type == client::AclResourceType::kTopic &&
      acl.resource_name.find_first_of(", ") != std::string::npos) {
    fields.fail("topic", fmt::format("'{}' matches no topic; write several as [a, b]", acl.resource_name));
    return false;
  }
  const std::string_view problem = broker::check_new_acl(
      {static_cast<broker::ResourceType>(acl.resource_type), acl.resource_name,
       static_cast<broker::PatternType>(acl.pattern_type), acl.principal, acl.host,
       static_cast<broker::Operation>(acl.operation), static_cast<broker::Permission>(acl.permission)});
  if (!problem.empty()) fields.fail({}, std::string(problem));
  return problem.empty();
}

}  // namespace

void read_acl_entry(YamlFields fields, DeclaredAcls& acls) {
  const Command command{.options = acl_options(AclUse::kAdd)};
  std::vector<std::string> words;
  double combinations = 1;
  for (const auto& [key, option] : kAclKeys) {
    if (find_option(command, option)->placeholder.empty()) {
      if (fields.flag(key)) words.emplace_back(option);
      continue;
    }
    const std::vector<std::string> values = fields.texts(key);
    for (const std::string& value : values) words.push_back(fmt::format("{}={}", option, value));
    combinations *= std::max(1.0, static_cast<double>(values.size()));
  }
  const bool forced = fields.flag("force");
  if (!fields.finish()) return;
  if (combinations + static_cast<double>(acls.size()) > kMaxDeclaredAcls) {
    return fields.fail({}, "the ACLs have more than 100,000 combinations; use prefixes, or split the file");
  }
  Arguments arguments(command, std::vector<std::string_view>(words.begin(), words.end()));
  const std::vector<client::Acl> expanded = read_new_acls(arguments);
  if (arguments.error()) return fail_with_acl_keys(fields, arguments.error().message());
  for (const client::Acl& acl : expanded) {
    if (!check_declared_acl(fields, acl, forced)) continue;
    for (std::string& warning : forced ? std::vector<std::string>() : acl_warnings(acl))
      fields.warn({}, std::move(warning));
    acls.try_emplace(acl, fields.line({})).first->second.forced |= forced;
  }
}

}  // namespace pelton::cli
