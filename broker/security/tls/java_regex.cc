#include "broker/security/tls/java_regex.h"

#include <fmt/format.h>

#include <array>
#include <cstddef>

#include "broker/core/config/java_pattern.h"

namespace pelton::broker::java_regex {
namespace {

constexpr int kMaxGroups = 31;
using Groups = std::array<re2::StringPiece, kMaxGroups + 1>;

// Appends the replacement to `out`, and returns whether it is valid for the pattern.
bool expand(std::string_view text, const Groups& groups, const re2::RE2& pattern, bool strict, std::string& out) {
  const int count = pattern.NumberOfCapturingGroups();
  auto has_digit = [&](size_t at) { return at < text.size() && text[at] >= '0' && text[at] <= '9'; };
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\') {
      if (++i == text.size()) return false;
      out += text[i];
    } else if (text[i] != '$') {
      out += text[i];
    } else if (text.substr(i).starts_with("${")) {
      const size_t close = text.find('}', i);
      const auto named = pattern.NamedCapturingGroups().find(std::string(text.substr(i + 2, close - i - 2)));
      if (close == std::string_view::npos || named == pattern.NamedCapturingGroups().end()) return false;
      out += std::string_view(groups[static_cast<size_t>(named->second)]);
      i = close;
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
  auto compiled = compile_java_pattern(pattern);
  if (!compiled)
    return std::unexpected(fmt::format("the pattern \"{}\" cannot be used: {}", pattern, compiled.error()));
  if ((*compiled)->NumberOfCapturingGroups() > kMaxGroups)
    return std::unexpected(fmt::format("the pattern \"{}\" has more than {} groups", pattern, kMaxGroups));
  return compiled;
}

Result<void, std::string> check_replacement(const re2::RE2& pattern, std::string_view replacement, bool strict) {
  std::string unused;
  if (expand(replacement, {}, pattern, strict, unused)) return {};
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
    expand(replacement, found, pattern, /*strict=*/false, out);
    copied = begin + found[0].size();
    if (!all) break;
    from = found[0].empty() ? copied + 1 : copied;
    // A match must not start inside a UTF-8 sequence.
    while (from < text.size() && (text[from] & 0xC0) == 0x80) ++from;
  }
  out.append(text.substr(copied));
  return out;
}

}  // namespace pelton::broker::java_regex
