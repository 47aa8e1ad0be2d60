#include "tools/cli/format.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <optional>
#include <utility>

#include "reactor/base/printable.h"

namespace pelton::cli {
namespace {

std::string base64(std::string_view bytes) {
  constexpr std::string_view kDigits = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  std::string encoded;
  for (size_t start = 0; start < bytes.size(); start += 3) {
    std::string_view group = bytes.substr(start, 3);
    uint32_t bits = 0;
    for (size_t i = 0; i < 3; ++i) bits = bits << 8 | (i < group.size() ? static_cast<uint8_t>(group[i]) : 0);
    for (size_t i = 0; i < 4; ++i) encoded += i <= group.size() ? kDigits[(bits >> (18 - 6 * i)) & 63] : '=';
  }
  return encoded;
}

// Returns the length of the prefix that is the same inside a JSON string.
size_t plain_ascii_length(std::string_view text) {
  auto is_plain = [](char c) { return c >= ' ' && c <= '~' && c != '"' && c != '\\'; };
  return static_cast<size_t>(std::ranges::find_if_not(text, is_plain) - text.begin());
}

// Returns nothing if the text is not valid UTF-8.
std::optional<std::string> json_string(std::string_view text) {
  std::string json = "\"";
  while (!text.empty()) {
    auto first = static_cast<uint8_t>(text[0]);
    size_t length = plain_ascii_length(text);
    if (length == 0) length = printable_length(text);
    if (length > 0) {
      if (first == '"' || first == '\\') json += '\\';
      json += text.substr(0, length);
    } else if (first < 0x80) {
      json += first == '\n' ? "\\n" : first == '\t' ? "\\t" : fmt::format("\\u{:04x}", first);
      length = 1;
    } else if (first == 0xc2 && text.size() > 1 && (static_cast<uint8_t>(text[1]) & 0xe0) == 0x80) {
      // This is a control character from U+0080 to U+009F.
      json += fmt::format("\\u{:04x}", static_cast<uint8_t>(text[1]));
      length = 2;
    } else {
      return std::nullopt;
    }
    text.remove_prefix(length);
  }
  json += '"';
  return json;
}

}  // namespace

std::string json_bytes(client::NullableBytes bytes) {
  if (!bytes) return "null";
  if (std::optional<std::string> json = json_string(*bytes)) return std::move(*json);
  return fmt::format(R"({{"base64":"{}"}})", base64(*bytes));
}

std::string json_array(const std::vector<std::string>& elements) {
  return fmt::format("[{}]", fmt::join(elements, ","));
}

JsonObject& JsonObject::raw(std::string_view name, std::string_view json) {
  if (text_.size() > 1) text_ += ',';
  if (plain_ascii_length(name) == name.size()) {
    text_.append("\"").append(name).append("\":");
  } else {
    // A name has to be a string, so invalid UTF-8 in it is escaped instead of encoded.
    text_.append(json_bytes(printable(name))).append(":");
  }
  text_ += json;
  return *this;
}

JsonObject& JsonObject::real(std::string_view name, double value) {
  return raw(name, std::isfinite(value) ? fmt::format("{:.10g}", value) : "null");
}

std::string table(TableRows rows) {
  std::vector<size_t> widths;
  for (auto& row : rows) {
    widths.resize(std::max(widths.size(), row.size()));
    for (size_t i = 0; i < row.size(); ++i) {
      row[i] = row[i].empty() ? "-" : printable(row[i]);
      widths[i] = std::max(widths[i], row[i].size());
    }
  }
  std::string text;
  for (const auto& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) {
      text += i + 1 == row.size() ? row[i] + '\n' : fmt::format("{:<{}}  ", row[i], widths[i]);
    }
  }
  return text;
}

}  // namespace pelton::cli
