#include "tools/cli/rules/name_warnings.h"

#include <fmt/format.h>

#include <string>
#include <utility>
#include <vector>

#include "broker/core/acl/host_key.h"
#include "broker/core/common/name_mistakes.h"

namespace pelton::cli {
namespace {

using broker::name_mistake;
using broker::principal_mistake;

std::string_view topic_mistake(std::string_view name) {
  constexpr std::string_view kLegal = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-";
  if (name == "*" || name.find_first_not_of(kLegal) == std::string_view::npos) return {};
  const std::string_view mistake = name_mistake(name);
  return mistake.empty() ? "a topic's name has only ASCII letters, digits, dots, underscores and hyphens" : mistake;
}

std::string mistake_warning(std::string_view kind, std::string_view name, std::string_view mistake) {
  return mistake.empty() ? "" : fmt::format("the {} '{}' probably matches nothing: {}", kind, name, mistake);
}

std::string acl_resource_warning(client::AclResourceType type, std::string_view name) {
  using enum client::AclResourceType;
  if (type == kTopic) return mistake_warning("topic", name, topic_mistake(name));
  if (type == kUser && name != "*") return mistake_warning("principal", name, principal_mistake(name));
  return name_warning(type == kGroup ? "group" : "ID", name);
}

}  // namespace

// Brokers accept any host, but compare it as text with the client's address in Java's notation.
std::string host_warning(const std::string& host) {
  if (broker::HostKey::of_acl(host).is_valid()) return {};
  return fmt::format("the host '{}' matches no client; use a form such as 10.0.0.7, 10.0.0.0/8 or ::1/128", host);
}

std::string name_warning(std::string_view kind, std::string_view name) {
  if ((kind == "user" || kind == "client-id") && (name == "*" || name == "<default>")) {
    return mistake_warning(kind, name, "it is no wildcard; set the quota of the defaults instead");
  }
  if (kind != "user") return mistake_warning(kind, name, name_mistake(name));
  return mistake_warning(kind, name,
                         name.starts_with("User:") ? "remove the prefix User:" : broker::user_mistake(name));
}

std::vector<std::string> acl_warnings(const client::Acl& acl) {
  std::vector<std::string> warnings{mistake_warning("principal", acl.principal, principal_mistake(acl.principal)),
                                    host_warning(acl.host), acl_resource_warning(acl.resource_type, acl.resource_name)};
  std::erase(warnings, "");
  return warnings;
}

std::string ineffective_denial(const client::Acl& acl) {
  const std::vector<std::string> warnings = acl_warnings(acl);
  return acl.permission != client::AclPermission::kDeny || warnings.empty() ? "" : warnings.front();
}

}  // namespace pelton::cli
