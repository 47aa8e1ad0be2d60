// Removes characters from both ends of a text. The default set is the white space of isspace() in the C locale.
#pragma once

#include <algorithm>
#include <string_view>

namespace pelton {

inline std::string_view trim(std::string_view text, std::string_view characters = " \t\n\v\f\r") {
  text.remove_prefix(std::min(text.find_first_not_of(characters), text.size()));
  return text.substr(0, text.find_last_not_of(characters) + 1);
}

}  // namespace pelton
