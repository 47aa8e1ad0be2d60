// Compiles regular expressions in the syntax of java.util.regex.Pattern with RE2, which matches in linear time.
#pragma once

#include <re2/re2.h>

#include <memory>
#include <string>
#include <string_view>

#include "reactor/base/result.h"

namespace pelton::broker {

// Constructs that need backtracking are errors. RE2's own syntax, such as [[:alpha:]] and (?P<name>), is accepted too.
Result<std::unique_ptr<re2::RE2>, std::string> compile_java_pattern(std::string_view pattern);

}  // namespace pelton::broker
