#include "client/group/topic_pattern.h"

#include <cctype>
#include <clocale>
#include <optional>
#include <utility>

#include "reactor/base/printable.h"

namespace pelton::client::detail {
namespace {

bool skip_prefix(std::string_view& rest, std::string_view prefix) {
  if (!rest.starts_with(prefix)) return false;
  rest.remove_prefix(prefix.size());
  return true;
}

// Consumes the character after a backslash, and returns its meaning as the content of a POSIX bracket expression.
// The negated classes list only the characters that a topic name can have.
std::optional<std::string> translate_escape(std::string_view& rest) {
  if (skip_prefix(rest, "d")) return "[:digit:]";
  if (skip_prefix(rest, "D")) return "[:alpha:][:punct:]";
  if (skip_prefix(rest, "w")) return "_[:alnum:]";
  if (skip_prefix(rest, "W")) return "[.-.].";
  if (skip_prefix(rest, "s")) return "[:space:]";
  if (skip_prefix(rest, "S")) return "[:graph:]";
  if (rest.empty() || std::ispunct(static_cast<unsigned char>(rest[0])) == 0) return std::nullopt;
  std::string symbol{'[', '.', rest[0], '.', ']'};
  rest.remove_prefix(1);
  return symbol;
}

// Consumes a character class after its opening bracket, and returns its content.
std::optional<std::string> translate_class(std::string_view& rest) {
  std::string content = skip_prefix(rest, "^") ? "^" : "";
  bool may_start_range = false;
  bool ends_range = false;
  do {
    if (rest.empty()) return std::nullopt;
    std::optional<std::string> item;
    if (skip_prefix(rest, "\\")) {
      item = translate_escape(rest);
    } else if (rest.starts_with("[:") && rest.contains(":]")) {
      item = rest.substr(0, rest.find(":]") + 2);
      rest.remove_prefix(item->size());
    } else {
      // RE2 reads a hyphen that cannot form a range as a literal, as in [a-z-_].
      item = rest[0] == '-' && may_start_range ? "-" : std::string{'[', '.', rest[0], '.', ']'};
      rest.remove_prefix(1);
    }
    if (!item) return std::nullopt;
    may_start_range = !ends_range && item->ends_with(".]");
    ends_range = *item == "-";
    content += *item;
  } while (!skip_prefix(rest, "]"));
  return content;
}

std::optional<std::string> translate_pattern(std::string_view rest) {
  std::string posix;
  int depth = 0;
  while (!rest.empty()) {
    char next = rest[0];
    rest.remove_prefix(1);
    if (next == '\\' || next == '[') {
      std::optional<std::string> content = next == '[' ? translate_class(rest) : translate_escape(rest);
      if (!content) return std::nullopt;
      posix.append("[").append(*content).append("]");
      continue;
    }
    posix += next;
    if (next == '(') {
      ++depth;
      skip_prefix(rest, "?:");
    }
    if (next == ')' && --depth < 0) return std::nullopt;
    // A lazy repetition matches the same whole names as a greedy one.
    if (std::string_view("*+?}").contains(next)) skip_prefix(rest, "?");
  }
  return posix;
}

}  // namespace

void TopicPattern::Free::operator()(regex_t* regex) const {
  regfree(regex);
  delete regex;
}

Expected<TopicPattern> TopicPattern::compile(std::string_view pattern) {
  // regcomp() recurses for each level of parentheses.
  constexpr size_t kMaxBytes = 4096;
  std::string_view rest = pattern;
  int flags = REG_EXTENDED | REG_NOSUB | (skip_prefix(rest, "(?i)") ? REG_ICASE : 0);
  std::optional<std::string> posix = rest.size() <= kMaxBytes ? translate_pattern(rest) : std::nullopt;
  auto regex = std::make_unique<regex_t>();
  // The application's locale must not change the meaning of a range.
  static const locale_t kPlainLocale = newlocale(LC_ALL_MASK, "C", nullptr);
  locale_t previous = uselocale(kPlainLocale);
  bool valid = posix && regcomp(regex.get(), ("^(" + *posix + ")$").c_str(), flags) == 0;
  uselocale(previous);
  if (!valid) {
    return Error(
        ErrorCode::kInvalidRegularExpression,
        "the pattern \"" + printable(pattern) + "\" is invalid, or is not supported with the classic group protocol");
  }
  TopicPattern result;
  result.regex_.reset(regex.release());
  return result;
}

bool TopicPattern::matches(const std::string& name) const {
  return regexec(regex_.get(), name.c_str(), 0, nullptr, 0) == 0;
}

}  // namespace pelton::client::detail
