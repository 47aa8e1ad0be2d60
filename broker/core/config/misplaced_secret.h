// Recognizes pieces of JAAS text that a missing line continuation or missing shell quotes have turned into a key or an
// argument. Such a piece may hold a password, so messages give its position instead of its text.
#pragma once

#include <string_view>

namespace pelton::broker {

inline bool may_be_misplaced_secret(std::string_view text) {
  return text.find_first_of("\"';") != std::string_view::npos || text.starts_with("user_") ||
         (text.starts_with("password") && !text.starts_with("password."));
}

}  // namespace pelton::broker
