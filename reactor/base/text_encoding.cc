#include "reactor/base/text_encoding.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <ranges>

#include "reactor/base/java_properties.h"
#include "reactor/base/printable.h"

namespace pelton {
namespace {

constexpr uint32_t kByteOrderMarkCode = 0xFEFF;

struct WideEncoding {
  size_t unit_bytes;
  bool big_endian;

  uint32_t unit_at(std::string_view bytes, size_t position) const {
    uint32_t unit = 0;
    for (size_t i = 0; i < unit_bytes; ++i) {
      unit = unit << 8U | static_cast<uint8_t>(bytes[position + (big_endian ? i : unit_bytes - 1 - i)]);
    }
    return unit;
  }
};

// A properties file begins with a byte order mark or an ASCII character, so its first code unit reveals the encoding.
// UTF-32 is tried first, because its little-endian form begins like UTF-16.
std::optional<WideEncoding> detect_wide_encoding(std::string_view bytes) {
  constexpr std::array<WideEncoding, 4> kEncodings = {{{4, false}, {4, true}, {2, false}, {2, true}}};
  for (const WideEncoding& encoding : kEncodings) {
    if (bytes.size() < encoding.unit_bytes) continue;
    uint32_t first = encoding.unit_at(bytes, 0);
    if (first == kByteOrderMarkCode || (first > 0 && first < 0x80)) return encoding;
  }
  return std::nullopt;
}

// `echo key=value >> file` appends single bytes, which would decode as valid but meaningless UTF-16.
bool ends_with_narrow_line(std::string_view bytes) {
  std::string_view tail = bytes.substr(bytes.rfind('\0') + 1);
  return tail.contains('=') && tail.ends_with('\n');
}

std::optional<std::string> decode_wide(std::string_view bytes, const WideEncoding& encoding) {
  if (bytes.size() % encoding.unit_bytes != 0 || ends_with_narrow_line(bytes)) return std::nullopt;
  std::string text;
  for (size_t i = 0; i < bytes.size(); i += encoding.unit_bytes) {
    uint32_t code = encoding.unit_at(bytes, i);
    if (encoding.unit_bytes == 2 && code >= 0xD800 && code < 0xDC00 && i + 2 < bytes.size()) {
      i += 2;
      uint32_t low = encoding.unit_at(bytes, i);
      if (low < 0xDC00 || low >= 0xE000) return std::nullopt;
      code = 0x10000 + ((code - 0xD800) << 10U) + (low - 0xDC00);
    }
    if ((code >= 0xD800 && code < 0xE000) || code > 0x10FFFF) return std::nullopt;
    append_utf8(text, code);
  }
  return text;
}

// C1 control characters count as invalid here. They have no place in a configuration file in either encoding.
bool is_utf8_text(std::string_view text) {
  while (!text.empty()) {
    size_t length = static_cast<uint8_t>(text.front()) < 0x80 ? 1 : printable_length(text);
    if (length == 0) return false;
    text.remove_prefix(length);
  }
  return true;
}

// Each line is decoded separately, so that an ISO 8859-1 comment does not change the meaning of a UTF-8 value.
std::string decode_narrow(std::string_view bytes) {
  std::string text;
  while (!bytes.empty()) {
    std::string_view line = bytes.substr(0, std::min(bytes.find_first_of("\r\n"), bytes.size() - 1) + 1);
    text += is_utf8_text(line) ? std::string(line) : latin1_to_utf8(line);
    bytes.remove_prefix(line.size());
  }
  return text;
}

// Concatenated files have byte order marks in the middle too.
void remove_byte_order_marks(std::string& text) {
  constexpr std::string_view kMark = "\xEF\xBB\xBF";
  std::string kept;
  for (auto part : std::views::split(text, kMark)) kept.append(part.begin(), part.end());
  text.swap(kept);
}

}  // namespace

Result<std::string, std::string> decode_text_file(std::string_view bytes, std::string_view file) {
  std::optional<WideEncoding> wide = detect_wide_encoding(bytes);
  std::optional<std::string> text = wide ? decode_wide(bytes, *wide) : std::string(bytes);
  if (!text || text->contains('\0')) {
    return std::unexpected(
        fmt::format("{}: the file is binary, damaged or in mixed encodings; save it as UTF-8 text", file));
  }
  remove_byte_order_marks(*text);
  return wide ? *text : decode_narrow(*text);
}

std::string latin1_to_utf8(std::string_view bytes) {
  std::string text;
  for (char byte : bytes) append_utf8(text, static_cast<uint8_t>(byte));
  return text;
}

}  // namespace pelton
