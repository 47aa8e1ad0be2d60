#include "broker/security/tls/principal_mapping.h"

#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>
#include <re2/re2.h>

#include "broker/core/common/ascii.h"
#include "reactor/base/trim.h"

namespace pelton::broker {
namespace {

// Certificates' names have a handful of parts.
constexpr int kMostGroups = 31;
using Groups = std::array<re2::StringPiece, kMostGroups + 1>;

bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Java's replacement text: $n is a group, with as many digits as still name one; \ takes what follows as it is.
// A $n beyond the groups stands for itself.
template <class AddGroup, class AddLetter>
bool read_replacement(std::string_view text, int groups, AddGroup add_group, AddLetter add_letter) {
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\') {
      if (++i == text.size()) return false;
      add_letter(text[i]);
    } else if (text[i] != '$') {
      add_letter(text[i]);
    } else if (i + 1 == text.size() || !is_digit(text[i + 1])) {
      return false;
    } else if (text[i + 1] - '0' > groups) {
      if (groups == 0) return false;
      add_letter('$');
    } else {
      int group = text[++i] - '0';
      while (i + 1 < text.size() && is_digit(text[i + 1]) && group * 10 + (text[i + 1] - '0') <= groups)
        group = group * 10 + (text[++i] - '0');
      add_group(group);
    }
  }
  return true;
}

}  // namespace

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
    re2::RE2::Options options;
    options.set_log_errors(false);
    rule.pattern = std::make_unique<re2::RE2>(re2::StringPiece(pattern.data(), pattern.size()), options);
    if (!rule.pattern->ok())
      return std::unexpected(fmt::format("the pattern \"{}\" cannot be used: {}", pattern, rule.pattern->error()));
    int groups = rule.pattern->NumberOfCapturingGroups();
    if (groups > kMostGroups)
      return std::unexpected(fmt::format("the pattern \"{}\" has more than {} groups", pattern, kMostGroups));
    if (!read_replacement(replacement, groups, [](int) {}, [](char) {}))
      return std::unexpected(fmt::format("the replacement \"{}\" names a group that \"{}\" does not have", replacement,
                                         pattern));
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
  int groups = rule.pattern->NumberOfCapturingGroups();
  Groups found;
  std::string name;
  size_t copied = 0, from = 0;
  while (from <= text.size() &&
         rule.pattern->Match(text, from, text.size(), re2::RE2::UNANCHORED, found.data(), groups + 1)) {
    auto begin = static_cast<size_t>(found[0].data() - text.data());
    name.append(subject.substr(copied, begin - copied));
    read_replacement(
        rule.replacement, groups,
        [&](int group) {
          const re2::StringPiece& text_of_group = found[static_cast<size_t>(group)];
          name.append(text_of_group.data(), text_of_group.size());
        },
        [&](char letter) { name.push_back(letter); });
    copied = begin + found[0].size();
    from = found[0].empty() ? copied + 1 : copied;
  }
  name.append(subject.substr(copied));
  if (rule.letters == Letters::kLower) std::ranges::transform(name, name.begin(), &to_lower);
  if (rule.letters == Letters::kUpper) std::ranges::transform(name, name.begin(), &to_upper);
  return name;
}

}  // namespace pelton::broker
