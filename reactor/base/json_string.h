// Writes arbitrary bytes as a JSON string that contains no control characters.
#pragma once

#include <string>
#include <string_view>

namespace pelton {

struct JsonStringStyle {
  // Writes \n and \t instead of their numeric escapes.
  bool short_escapes = false;
  // JSON allows U+2028 and U+2029, but some readers split lines at them.
  bool escape_line_separators = false;
  // Escapes all from U+0080 to U+FFFF, because a reader of text files drops or refuses some, such as U+FEFF.
  bool escape_basic_plane = false;
  // Without this, a byte that is not valid UTF-8 becomes the character with the same number.
  bool require_utf8 = false;
};

// Appends the text in quotes. Returns false, and leaves `out` incomplete, if the text violates `require_utf8`.
bool append_json_string(std::string& out, std::string_view text, JsonStringStyle style = {});

// Returns the length of the ASCII prefix that is the same inside a JSON string.
size_t plain_json_length(std::string_view text);

}  // namespace pelton
