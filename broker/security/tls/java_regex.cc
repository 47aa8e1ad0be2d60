#include "broker/security/tls/java_regex.h"

#include <fmt/format.h>

#include <array>
#include <cstddef>

namespace pelton::broker::java_regex {
namespace {

constexpr int kMaxGroups = 31;
using Groups = std::array<re2::StringPiece, kMaxGroups + 1>;

// Appends the replacement to `out`, and returns whether it is valid for a pattern with `count` groups.
bool expand(std::string_view text, const Groups& groups, int count, bool strict, std::string& out) {
  auto has_digit = [&](size_t at) { return at < text.size() && text[at] >= '0' && text[at] <= '9'; };
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\') {
      if (++i == text.size()) return false;
      out += text[i];
    } else if (text[i] != '$') {
      out += text[i];
    } else if (!has_digit(i + 1)) {
      return false;
    } else if (text[i + 1] - '0' > count) {
      if (strict || count == 0) return false;
      out += '$';
    } else {
      int group = text[++i] - '0';
      while (has_digit(i + 1) && group * 10 + (text[i + 1] - '0') <= count) group = group * 10 + (text[++i] - '0');
      const re2::StringPiece& found = groups[static_cast<size_t>(group)];
      out.append(found.data(), found.size());
    }
  }
  return true;
}

}  // namespace

Result<std::unique_ptr<re2::RE2>, std::string> compile(std::string_view pattern) {
  re2::RE2::Options options;
  options.set_log_errors(false);
  auto compiled = std::make_unique<re2::RE2>(std::string(pattern), options);
  if (!compiled->ok())
    return std::unexpected(fmt::format("the pattern \"{}\" cannot be used: {}", pattern, compiled->error()));
  if (compiled->NumberOfCapturingGroups() > kMaxGroups)
    return std::unexpected(fmt::format("the pattern \"{}\" has more than {} groups", pattern, kMaxGroups));
  return compiled;
}

Result<void, std::string> check_replacement(const re2::RE2& pattern, std::string_view replacement, bool strict) {
  std::string unused;
  if (expand(replacement, {}, pattern.NumberOfCapturingGroups(), strict, unused)) return {};
  return std::unexpected(
      fmt::format("the replacement \"{}\" names a group that \"{}\" does not have", replacement, pattern.pattern()));
}

std::string replace(std::string_view text, const re2::RE2& pattern, std::string_view replacement, bool all) {
  const int count = pattern.NumberOfCapturingGroups();
  const re2::StringPiece input(text.data(), text.size());
  Groups found;
  std::string out;
  size_t copied = 0;
  size_t from = 0;
  while (from <= text.size() &&
         pattern.Match(input, from, text.size(), re2::RE2::UNANCHORED, found.data(), count + 1)) {
    auto begin = static_cast<size_t>(found[0].data() - text.data());
    out.append(text.substr(copied, begin - copied));
    expand(replacement, found, count, /*strict=*/false, out);
    copied = begin + found[0].size();
    if (!all) break;
    from = found[0].empty() ? copied + 1 : copied;
  }
  out.append(text.substr(copied));
  return out;
}

}  // namespace pelton::broker::java_regex
