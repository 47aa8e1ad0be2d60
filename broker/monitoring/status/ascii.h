// Case folding for host names and filters. It ignores the locale and leaves bytes outside ASCII unchanged.
#pragma once

#include <string>

namespace pelton::broker::status {

inline std::string ascii_lowercase(std::string text) {
  for (char& c : text) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return text;
}

}  // namespace pelton::broker::status
