// Parses the file format of java.util.Properties: comments, continuation lines and escapes.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "reactor/base/result.h"

namespace pelton {

struct JavaProperty {
  std::string key;
  std::string value;  // Trailing blanks are kept, as in Java.
  int line = 0;
};

struct JavaPropertiesError {
  int line = 0;
  std::string_view reason;
};

// Returns the properties in the order of the text, including repeated keys.
Result<std::vector<JavaProperty>, JavaPropertiesError> parse_java_properties(std::string_view text);

// Appends the UTF-8 encoding of a Unicode code point.
void append_utf8(std::string& out, uint32_t code);

}  // namespace pelton
