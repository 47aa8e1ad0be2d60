#include "reactor/base/printable.h"

#include <cstdint>

#include <fmt/format.h>

namespace pelton {
namespace {

// By the first byte; 0: none begins so.
size_t sequence_length(uint8_t first) {
  if (first < 0x80) return 1;
  if (first >= 0xc2 && first < 0xe0) return 2;
  if (first >= 0xe0 && first < 0xf0) return 3;
  return first >= 0xf0 && first < 0xf5 ? 4 : 0;
}

bool is_character(uint32_t code, size_t length) {
  constexpr uint32_t kLeast[] = {0, 0x20, 0xa0, 0x800, 0x10000};  // below 0xa0 there are controls (C0, DEL, C1)
  bool surrogate = code >= 0xd800 && code < 0xe000;
  return code >= kLeast[length] && code != 0x7f && !surrogate && code < 0x110000;
}

}  // namespace

size_t printable_length(std::string_view text) {
  if (text.empty()) return 0;
  auto first = static_cast<uint8_t>(text[0]);
  size_t length = sequence_length(first);
  if (length == 0 || length > text.size()) return 0;
  uint32_t code = length == 1 ? first : first & (0xffu >> (length + 1));
  for (size_t i = 1; i < length; ++i) {
    auto next = static_cast<uint8_t>(text[i]);
    if ((next & 0xc0) != 0x80) return 0;
    code = code << 6 | (next & 0x3f);
  }
  return is_character(code, length) ? length : 0;
}

std::string printable(std::string_view text) {
  std::string shown;
  shown.reserve(text.size());
  while (!text.empty()) {
    size_t length = printable_length(text);
    if (length == 0) {
      shown += fmt::format("\\x{:02x}", static_cast<uint8_t>(text[0]));
      length = 1;
    } else {
      shown.append(text.substr(0, length));
    }
    text.remove_prefix(length);
  }
  return shown;
}

}  // namespace pelton
