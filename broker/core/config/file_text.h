// Decodes the bytes of a configuration file into UTF-8 text, and rejects files that are not properties files.
// The functions are pure.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "reactor/base/result.h"
#include "reactor/base/text_encoding.h"

namespace pelton::broker {

// Decodes the encodings of decode_text_file(). Binary, JSON, XML and nested YAML files are errors.
// `file` is the name for the error message.
Result<std::string, std::string> decode_config_file(std::string_view bytes, std::string_view file);

// Returns the ISO 8859-1 bytes of UTF-8 text, or nothing if the text has no such encoding.
std::optional<std::string> utf8_to_latin1(std::string_view text);

}  // namespace pelton::broker
