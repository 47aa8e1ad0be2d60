// The value of super.users: principals separated by semicolons, because the subjects of certificates contain commas.
#pragma once

#include <algorithm>
#include <ranges>
#include <string>
#include <string_view>
#include <vector>

namespace pelton::broker {

// Returns the principals in ascending order, without the white space around them.
inline std::vector<std::string> parse_super_users(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  std::vector<std::string> principals;
  for (auto part : std::views::split(text, ';')) {
    std::string_view name(part.begin(), part.end());
    size_t first = name.find_first_not_of(kSpace);
    if (first == std::string_view::npos) continue;
    principals.emplace_back(name.substr(first, name.find_last_not_of(kSpace) + 1 - first));
  }
  std::ranges::sort(principals);
  return principals;
}

}  // namespace pelton::broker
