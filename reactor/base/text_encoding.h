// Decodes text files, as editors and shells save them, into UTF-8. The functions are pure.
#pragma once

#include <string>
#include <string_view>

#include "reactor/base/result.h"

namespace pelton {

// Decodes UTF-16 and UTF-32 of either byte order, with or without a byte order mark. In any other file, a line is read
// as UTF-8 if it is valid UTF-8, and as ISO 8859-1 otherwise. Byte order marks are removed. A binary file is an error,
// and `file` is the name for its message.
Result<std::string, std::string> decode_text_file(std::string_view bytes, std::string_view file);

// Returns the UTF-8 text that results from reading each byte as an ISO 8859-1 character.
std::string latin1_to_utf8(std::string_view bytes);

}  // namespace pelton
