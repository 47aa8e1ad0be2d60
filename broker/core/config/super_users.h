// The value of super.users: principals separated by semicolons, because the subjects of certificates contain commas.
#pragma once

#include <algorithm>
#include <ranges>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/java_values.h"

namespace pelton::broker {

// Returns the principals in ascending order, without the white space around them.
inline std::vector<std::string> parse_super_users(std::string_view text) {
  std::vector<std::string> principals;
  for (auto part : std::views::split(text, ';')) {
    const std::string_view name = java_trim({part.begin(), part.end()});
    if (!name.empty()) principals.emplace_back(name);
  }
  std::ranges::sort(principals);
  return principals;
}

}  // namespace pelton::broker
