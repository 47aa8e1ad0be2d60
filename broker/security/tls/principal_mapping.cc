#include "broker/security/tls/principal_mapping.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>
#include <re2/re2.h>

#include "broker/core/common/ascii.h"
#include "broker/security/tls/java_regex.h"
#include "reactor/base/trim.h"

namespace pelton::broker {

// Reads rules one after another. A part of a rule may contain anything but a bare "/".
class PrincipalMapping::Parser {
 public:
  explicit Parser(std::string_view text) : all_(trim(text)), left_(all_) {}

  Result<std::vector<Rule>, std::string> parse() {
    std::vector<Rule> rules;
    while (!left_.empty()) {
      left_ = trim(left_);
      std::string_view at = left_;
      Rule rule;
      if (take("DEFAULT")) {
        rules.push_back(std::move(rule));
      } else if (take("RULE:")) {
        if (auto done = read_rule(rule); !done) return std::unexpected(done.error());
        rules.push_back(std::move(rule));
      }
      left_ = trim(left_);
      if (!left_.empty() && !take(",")) return std::unexpected(malformed(at));
    }
    return rules;
  }

 private:
  static std::string malformed(std::string_view at) {
    return fmt::format("\"{}\" is neither DEFAULT nor RULE:pattern/replacement/ with an optional L or U suffix", at);
  }

  bool take(std::string_view word) {
    if (!left_.starts_with(word)) return false;
    left_.remove_prefix(word.size());
    return true;
  }

  // Up to the next bare "/", which is taken too.
  bool take_part(std::string_view& part) {
    for (size_t i = 0; i < left_.size(); ++i) {
      if (left_[i] == '\\') {
        ++i;
      } else if (left_[i] == '/') {
        part = left_.substr(0, i);
        left_.remove_prefix(i + 1);
        return true;
      }
    }
    return false;
  }

  Result<void, std::string> read_rule(Rule& rule) {
    std::string_view at = left_;
    std::string_view pattern, replacement;
    if (!take_part(pattern) || !take_part(replacement)) return std::unexpected(malformed(fmt::format("RULE:{}", at)));
    if (take("L")) rule.letters = Letters::kLower;
    else if (take("U")) rule.letters = Letters::kUpper;
    auto compiled = java_regex::compile(pattern);
    if (!compiled) return std::unexpected(compiled.error());
    rule.pattern = std::move(*compiled);
    if (auto valid = java_regex::check_replacement(*rule.pattern, replacement, /*strict=*/false); !valid) return valid;
    rule.replacement = replacement;
    return {};
  }

  std::string_view all_;
  std::string_view left_;
};

PrincipalMapping::PrincipalMapping() = default;
PrincipalMapping::PrincipalMapping(PrincipalMapping&&) noexcept = default;
PrincipalMapping& PrincipalMapping::operator=(PrincipalMapping&&) noexcept = default;
PrincipalMapping::~PrincipalMapping() = default;

Result<PrincipalMapping, std::string> PrincipalMapping::parse(std::string_view rules) {
  auto parsed = Parser(rules).parse();
  if (!parsed) return std::unexpected(parsed.error());
  PrincipalMapping mapping;
  mapping.rules_ = std::move(*parsed);
  return mapping;
}

std::optional<std::string> PrincipalMapping::name_of(std::string_view subject) const {
  for (const Rule& rule : rules_) {
    if (auto name = apply(rule, subject)) return name;
  }
  return std::nullopt;
}

// As Apache Kafka: the pattern must fit the whole subject; then each place where it is found is replaced, which are
// several when a shorter part fits as well.
std::optional<std::string> PrincipalMapping::apply(const Rule& rule, std::string_view subject) {
  if (rule.pattern == nullptr) return std::string(subject);
  re2::StringPiece text(subject.data(), subject.size());
  if (!re2::RE2::FullMatch(text, *rule.pattern)) return std::nullopt;
  std::string name = java_regex::replace(subject, *rule.pattern, rule.replacement, /*all=*/true);
  if (rule.letters == Letters::kLower) std::ranges::transform(name, name.begin(), &to_lower);
  if (rule.letters == Letters::kUpper) std::ranges::transform(name, name.begin(), &to_upper);
  return name;
}

}  // namespace pelton::broker
