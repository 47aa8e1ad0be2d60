#include "broker/security/kerberos/name_rules.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <system_error>
#include <utility>

#include "broker/core/common/ascii.h"
#include "broker/core/config/config_value.h"
#include "broker/security/tls/java_regex.h"
#include "reactor/base/printable.h"

namespace pelton::broker::kerberos {
namespace {

// Replacing every match can take quadratic time.
constexpr size_t kMaxPrincipalBytes = 1'024;

// Replaces each $n with that part. Returns nothing if a reference names no part.
std::optional<std::string> expand_format(std::string_view format, std::span<const std::string_view> parts) {
  std::string out;
  for (size_t at = format.find('$'); at != std::string_view::npos; at = format.find('$')) {
    size_t index = 0;
    auto [end, error] = std::from_chars(format.data() + at + 1, format.data() + format.size(), index);
    if (error != std::errc() || index >= parts.size()) return std::nullopt;
    out.append(format.substr(0, at)).append(parts[index]);
    format.remove_prefix(static_cast<size_t>(end - format.data()));
  }
  return out.append(format);
}

// Returns the realm and then the components, or no parts. Escaped separators are refused, because rules could mistake
// them for real ones.
std::vector<std::string_view> split_principal(std::string_view principal) {
  static const re2::RE2 syntax(R"(([^/@\\]+)(?:/([^/@\\]+))?@([^/@\\]+))");
  re2::StringPiece name, host, realm;
  if (principal.size() > kMaxPrincipalBytes || printable(principal) != principal ||
      !re2::RE2::FullMatch({principal.data(), principal.size()}, syntax, &name, &host, &realm))
    return {};
  std::vector parts{std::string_view(realm), std::string_view(name)};
  if (!host.empty()) parts.emplace_back(host);
  return parts;
}

}  // namespace

Result<NameRules::Rule, std::string> NameRules::Rule::parse(std::string_view text) {
  static const re2::RE2 syntax(R"(RULE:\[(\d{1,3}):([^\]]*)\](?:\(([^)]*)\))?(?:s/([^/]*)/([^/]*)/(g?))?/?([LU]?))");
  Rule rule;
  rule.is_default = text == "DEFAULT";
  if (rule.is_default) return rule;
  re2::StringPiece filter_text, pattern_text, flag;
  if (!re2::RE2::FullMatch({text.data(), text.size()}, syntax, &rule.components, &rule.format, &filter_text,
                           &pattern_text, &rule.replacement, &flag, &rule.letter_case))
    return std::unexpected("expected DEFAULT or RULE:[count:format](filter)s/pattern/replacement/");
  rule.replaces_all = !flag.empty();
  if (!expand_format(rule.format, std::vector<std::string_view>(rule.components + 1)))
    return std::unexpected(fmt::format("the format can refer only to $0 to ${}", rule.components));
  for (auto [source, target] : {std::pair(filter_text, &rule.filter), std::pair(pattern_text, &rule.pattern)}) {
    if (source.data() == nullptr) continue;  // An absent pattern differs from an empty one.
    auto compiled = java_regex::compile(std::string_view(source));
    if (!compiled) return std::unexpected(compiled.error());
    *target = std::move(*compiled);
  }
  if (rule.pattern == nullptr) return rule;
  if (auto valid = java_regex::check_replacement(*rule.pattern, rule.replacement, /*strict=*/true); !valid)
    return std::unexpected(valid.error());
  return rule;
}

std::optional<std::string> NameRules::Rule::apply(std::span<const std::string_view> parts,
                                                  std::string_view default_realm) const {
  if (is_default) return parts[0] == default_realm ? std::optional<std::string>(parts[1]) : std::nullopt;
  if (parts.size() != components + 1) return std::nullopt;
  std::string name = *expand_format(format, parts);
  if (filter != nullptr && !re2::RE2::FullMatch(name, *filter)) return std::nullopt;
  if (pattern != nullptr) name = java_regex::replace(name, *pattern, replacement, replaces_all);
  if (!letter_case.empty()) std::ranges::transform(name, name.begin(), letter_case == "L" ? &to_lower : &to_upper);
  return name;
}

Result<NameRules, std::string> NameRules::parse(std::string_view text) {
  NameRules parsed;
  for (const std::string& each : split_list(text)) {
    auto rule = Rule::parse(each);
    if (!rule) return std::unexpected(fmt::format("invalid rule \"{}\": {}", each, rule.error()));
    parsed.rules_.push_back(std::move(*rule));
  }
  return parsed;
}

Result<std::string, std::string> NameRules::user_of(std::string_view principal, std::string_view default_realm) const {
  const std::vector<std::string_view> parts = split_principal(principal);
  if (parts.empty()) return std::unexpected("the principal is neither name@REALM nor name/host@REALM");
  for (const Rule& rule : rules_) {
    std::optional<std::string> name = rule.apply(parts, default_realm);
    if (!name) continue;
    if (!name->empty() && name->find_first_of("/@") == std::string::npos) return std::move(*name);
    return std::unexpected(
        fmt::format("sasl.kerberos.principal.to.local.rules yields '{}', which is empty or contains / or @", *name));
  }
  return std::unexpected(fmt::format(
      "no rule of sasl.kerberos.principal.to.local.rules matches; the default realm is '{}'", default_realm));
}

}  // namespace pelton::broker::kerberos
