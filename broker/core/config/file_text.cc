#include "broker/core/config/file_text.h"

#include <fmt/format.h>

#include <cstddef>
#include <cstdint>
#include <ranges>

#include "broker/core/config/config_fault.h"
#include "broker/core/config/config_value.h"
#include "broker/core/config/keys.h"

namespace pelton::broker {
namespace {

// Returns the name of the format if the text is clearly not a properties file. Flat YAML (`key: value`) is valid
// properties syntax, but nesting would silently lose the first part of each key.
std::string_view other_format(std::string_view text) {
  bool first = true;
  size_t parent_indent = std::string_view::npos;
  for (auto part : std::views::split(text, '\n')) {
    std::string_view raw(part.begin(), part.end());
    std::string_view line = trimmed(raw);
    if (line.empty() || line.starts_with('#') || line.starts_with('!')) continue;
    if (first && line.starts_with('<')) return "XML";
    if (first && line.starts_with("{{")) return "a template";
    if (first && (line.starts_with('{') || line == "[" || line.starts_with("[{"))) return "JSON";
    first = false;
    size_t indent = raw.find_first_not_of(" \t");
    std::string_view key = line.substr(0, line.find_first_of(":= \t"));
    if (indent > parent_indent && find_broker_key(without_listener(key)) == nullptr) return "nested YAML";
    parent_indent = line.ends_with(':') && key.size() + 1 == line.size() ? indent : std::string_view::npos;
  }
  return {};
}

}  // namespace

Result<std::string, std::string> decode_config_file(std::string_view bytes, std::string_view file) {
  Result<std::string, std::string> text = decode_text_file(bytes, file);
  if (!text) return fail(text.error() + " with one key=value on each line");
  if (std::string_view format = other_format(*text); !format.empty()) {
    return fail(
        fmt::format("{}: the file is {}, not a properties file; write one key=value on each line", file, format));
  }
  return *text;
}

std::optional<std::string> utf8_to_latin1(std::string_view text) {
  std::string bytes;
  for (size_t i = 0; i < text.size(); ++i) {
    uint32_t code = static_cast<uint8_t>(text[i]);
    if (code >= 0x80) {
      if ((code != 0xC2 && code != 0xC3) || ++i == text.size()) return std::nullopt;
      code = (code & 0x03U) << 6U | (static_cast<uint8_t>(text[i]) & 0x3FU);
    }
    bytes.push_back(static_cast<char>(code));
  }
  return bytes;
}

}  // namespace pelton::broker
