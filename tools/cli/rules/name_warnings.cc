#include "tools/cli/rules/name_warnings.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>

#include "broker/core/common/ascii.h"
#include "reactor/base/printable.h"

namespace pelton::cli {
namespace {

constexpr std::string_view kListMistake = "it is one name, not a list; give each name separately";

bool contains_any_of(std::string_view text, std::initializer_list<std::string_view> parts) {
  return std::ranges::any_of(parts, [&](std::string_view part) { return text.contains(part); });
}

bool has_placeholder(std::string_view name) {
  return contains_any_of(name, {"${", "$(", "{{"}) || name.starts_with('$') ||
         (name.starts_with('<') && name.ends_with('>')) || (name.starts_with('%') && name.ends_with('%'));
}

// A name such as O'Brien contains a quote, and a distinguished name may end with a quoted value.
bool has_outer_quote(std::string_view name) {
  auto is_outer = [&](std::string_view quote) {
    return name.starts_with(quote) || (name.ends_with(quote) && !name.contains('='));
  };
  const auto quotes = {"\"", "'", "`", "“", "”", "„", "‘", "’", "‚", "«", "»", "‹", "›", "「", "」"};
  return std::ranges::any_of(quotes, is_outer);
}

bool has_invisible_character(std::string_view name) {
  return printable(name) != name || contains_any_of(name, {"\u00a0", "\u00ad", "\u2009", "\u200b", "\u200e", "\u200f",
                                                           "\u202f", "\u2060", "\u3000", "\ufeff"});
}

// Brokers write a distinguished name as RFC 2253 does, without blanks around its separators.
bool has_blank_at_separator(std::string_view name) {
  bool is_quoted = false;
  for (; !name.empty(); name.remove_prefix(1)) {
    if (name.starts_with('"')) is_quoted = !is_quoted;
    if (!is_quoted && (name.starts_with(", ") || name.starts_with(" ,") || name.starts_with(" ="))) return true;
    if (name.starts_with('\\') && name.size() > 1) name.remove_prefix(1);
  }
  return false;
}

// Returns the reason for a warning, or an empty text.
std::string_view name_mistake(std::string_view name) {
  if (has_placeholder(name)) return "placeholders are not replaced; write the name itself";
  if (has_outer_quote(name)) return "the quotes are part of the name; remove them";
  if (has_invisible_character(name)) return "it contains an invisible character; type it again";
  if (name.starts_with(' ') || name.ends_with(' ')) return "blanks are part of the name; remove them";
  if (name.contains('=')) {
    return has_blank_at_separator(name) ? "write a distinguished name without blanks around its commas and equals signs"
                                        : "";
  }
  if (contains_any_of(name, {",", ";"})) return kListMistake;
  return name.contains(' ') ? "it is one name that includes its blanks" : "";
}

std::string_view principal_mistake(std::string_view principal) {
  const size_t colon = principal.find(':');
  const std::string_view type = principal.substr(0, colon);
  const std::string_view name = principal.substr(colon + 1);
  if (type != "User") {
    const std::string_view mistake = name_mistake(type);
    return mistake.empty() ? "a client's principal starts with User:, in exactly this spelling" : mistake;
  }
  if (name.starts_with("User:")) return "it has the prefix User: twice";
  if (contains_any_of(broker::ascii_lowercase(name), {",user:", " user:", ";user:"})) return kListMistake;
  // The certificate of a host may have a name such as CN=*.example.com.
  if (name != "*" && (name.contains('=') ? name.ends_with('*') || name.contains("*,") : name.contains('*'))) {
    return "* is a wildcard only in User:*";
  }
  return name_mistake(name);
}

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

std::string name_warning(std::string_view kind, std::string_view name) {
  return mistake_warning(kind, name, name_mistake(name));
}

std::vector<std::string> acl_warnings(const client::Acl& acl) {
  std::vector<std::string> warnings{mistake_warning("principal", acl.principal, principal_mistake(acl.principal)),
                                    acl_resource_warning(acl.resource_type, acl.resource_name)};
  std::erase(warnings, "");
  return warnings;
}

}  // namespace pelton::cli
