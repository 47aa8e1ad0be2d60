#include "reactor/base/json_string.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>

#include "reactor/base/printable.h"

namespace pelton {

size_t plain_json_length(std::string_view text) {
  auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  return static_cast<size_t>(std::ranges::find_if_not(text, is_plain) - text.begin());
}

bool append_json_string(std::string& out, std::string_view text, JsonStringStyle style) {
  out += '"';
  while (!text.empty()) {
    const auto first = static_cast<uint8_t>(text[0]);
    size_t length = plain_json_length(text);
    if (length == 0) length = printable_length(text);
    const bool is_separator = text.starts_with("\u2028") || text.starts_with("\u2029");
    const bool is_escaped =
        (style.escape_basic_plane && first >= 0x80 && length < 4) || (style.escape_line_separators && is_separator);
    if (length > 0 && !is_escaped) {
      if (first == '"' || first == '\\') out += '\\';
      out += text.substr(0, length);
    } else if (style.short_escapes && (first == '\n' || first == '\t')) {
      out += first == '\n' ? "\\n" : "\\t";
      length = 1;
    } else {
      // The control characters from U+0080 to U+009F are valid UTF-8, although they are not printable.
      const bool is_c1 = first == 0xc2 && text.size() > 1 && (static_cast<uint8_t>(text[1]) & 0xe0) == 0x80;
      if (length == 0) length = is_c1 ? 2 : 1;
      if (style.require_utf8 && first >= 0x80 && length == 1) return false;
      uint32_t code = length == 1 ? first : first & (0x7fU >> length);
      for (const char byte : text.substr(1, length - 1)) code = (code << 6U) | (static_cast<uint8_t>(byte) & 0x3fU);
      out += fmt::format("\\u{:04x}", code);
    }
    text.remove_prefix(length);
  }
  out += '"';
  return true;
}

}  // namespace pelton
