// Java's replaceFirst and replaceAll on RE2 patterns, for the rules that map certificates and Kerberos principals.
//
// In a replacement, $n is a group, with as many digits as still name one, ${name} is a named group, and a backslash
// escapes the next character.
#pragma once

#include <re2/re2.h>

#include <memory>
#include <string>
#include <string_view>

#include "reactor/base/result.h"

namespace pelton::broker::java_regex {

Result<std::unique_ptr<re2::RE2>, std::string> compile(std::string_view pattern);

// Unless `strict` is set, a $n beyond the groups is literal text, provided that the pattern has a group.
Result<void, std::string> check_replacement(const re2::RE2& pattern, std::string_view replacement, bool strict);

// The pattern must come from compile(), and the replacement must have passed check_replacement().
std::string replace(std::string_view text, const re2::RE2& pattern, std::string_view replacement, bool all);

}  // namespace pelton::broker::java_regex
