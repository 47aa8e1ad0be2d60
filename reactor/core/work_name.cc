#include "reactor/core/work_name.h"

#include <cstddef>

namespace pelton {

// GCC and Clang both end the text with "Method = &NAME]".
std::string_view readable_name(WorkName name) {
  constexpr std::string_view kMarker = "Method = &";
  std::string_view text = name;
  const size_t marker = text.find(kMarker);
  if (marker == std::string_view::npos) return text;
  text.remove_prefix(marker + kMarker.size());
  text = text.substr(0, text.find_first_of(";]"));
  // Namespaces are lowercase, and the names of classes are not.
  const size_t first_class = text.find_first_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ");
  return first_class == std::string_view::npos ? text : text.substr(first_class);
}

}  // namespace pelton
