// Finds names that brokers accept, but that probably match no client or resource. The broker's configuration and every
// command of pelton-cli use these checks.
#pragma once

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <string>
#include <string_view>

#include "broker/core/common/ascii.h"
#include "reactor/base/printable.h"

namespace pelton::broker {
namespace name_checks {

inline constexpr std::string_view kListMistake = "it is one name, not a list; give each name separately";

inline bool contains_any_of(std::string_view text, std::initializer_list<std::string_view> parts) {
  return std::ranges::any_of(parts, [&](std::string_view part) { return text.contains(part); });
}

inline bool has_placeholder(std::string_view name) {
  return contains_any_of(name, {"${", "$(", "{{"}) || name.starts_with('$') ||
         (name.starts_with('<') && name.ends_with('>')) || (name.starts_with('%') && name.ends_with('%'));
}

// A name such as O'Brien contains a quote, and a distinguished name may end with a quoted value.
inline bool has_outer_quote(std::string_view name) {
  auto is_outer = [&](std::string_view quote) {
    return name.starts_with(quote) || (name.ends_with(quote) && !name.contains('='));
  };
  const auto quotes = {"\"", "'", "`", "“", "”", "„", "‘", "’", "‚", "«", "»", "‹", "›", "「", "」"};
  return std::ranges::any_of(quotes, is_outer);
}

inline bool has_invisible_character(std::string_view name) {
  return printable(name) != name || contains_any_of(name, {"\u00a0", "\u00ad", "\u2009", "\u200b", "\u200e", "\u200f",
                                                           "\u202f", "\u2060", "\u3000", "\ufeff"});
}

// Brokers write a distinguished name as RFC 2253 does, without blanks around its separators.
inline bool has_blank_at_separator(std::string_view name) {
  bool is_quoted = false;
  for (; !name.empty(); name.remove_prefix(1)) {
    if (name.starts_with('"')) is_quoted = !is_quoted;
    if (!is_quoted && (name.starts_with(", ") || name.starts_with(" ,") || name.starts_with(" ="))) return true;
    if (name.starts_with('\\') && name.size() > 1) name.remove_prefix(1);
  }
  return false;
}

// Brokers write the attribute names of a distinguished name in upper case.
inline bool has_lowercase_attribute(std::string_view name) {
  const std::string text = "," + std::string(name);
  const std::string lower = ascii_lowercase(text);
  const auto is_misspelt = [&](std::string_view attribute) {
    const size_t at = lower.find(attribute);
    const auto is_lower = [](char each) { return each >= 'a' && each <= 'z'; };
    return at != std::string::npos && std::ranges::any_of(text.substr(at, attribute.size()), is_lower);
  };
  const auto attributes = {",cn=", ",ou=", ",o=", ",l=", ",st=", ",c=", ",dc=", ",uid="};
  return std::ranges::any_of(attributes, is_misspelt);
}

}  // namespace name_checks

// Each of these returns the reason for a warning, or an empty text.
inline std::string_view name_mistake(std::string_view name) {
  using namespace name_checks;
  if (has_placeholder(name)) return "placeholders are not replaced; write the name itself";
  if (has_outer_quote(name)) return "the quotes are part of the name; remove them";
  if (has_invisible_character(name)) return "it contains an invisible character; type it again";
  if (name.starts_with(' ') || name.ends_with(' ')) return "blanks are part of the name; remove them";
  if (name.contains('=')) {
    return has_blank_at_separator(name) ? "write a distinguished name without blanks around its commas and equals signs"
                                        : "";
  }
  if (contains_any_of(name, {",", ";"})) return kListMistake;
  if (name != "*" && name.contains('*')) return "* is no wildcard inside a name";
  return name.contains(' ') ? "it is one name that includes its blanks" : "";
}

inline std::string_view user_mistake(std::string_view name) {
  if (name != "ANONYMOUS" && equals_ignoring_case(name, "ANONYMOUS")) return "a client without a login is ANONYMOUS";
  if (name_checks::has_lowercase_attribute(name)) return "a distinguished name has CN=, O= and the like in upper case";
  return name_mistake(name);
}

inline std::string_view principal_mistake(std::string_view principal) {
  using namespace name_checks;
  const size_t colon = principal.find(':');
  const std::string_view type = principal.substr(0, colon);
  const std::string_view name = principal.substr(colon + 1);
  if (type != "User") {
    const std::string_view mistake = name_mistake(type);
    return mistake.empty() ? "a client's principal starts with User:, in exactly this spelling" : mistake;
  }
  if (name.starts_with("User:")) return "it has the prefix User: twice";
  if (contains_any_of(ascii_lowercase(name), {",user:", " user:", ";user:"})) return kListMistake;
  // The certificate of a host may have a name such as CN=*.example.com.
  if (name != "*" && (name.contains('=') ? name.ends_with('*') || name.contains("*,") : name.contains('*'))) {
    return "* is a wildcard only in User:*";
  }
  return user_mistake(name);
}

}  // namespace pelton::broker
