#include "tools/cli/base/format.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>

#include "reactor/base/base64.h"
#include "reactor/base/json_string.h"
#include "reactor/base/printable.h"

namespace pelton::cli {

std::string json_bytes(client::NullableBytes bytes) {
  if (!bytes) return "null";
  std::string json;
  if (append_json_string(json, *bytes, {.short_escapes = true, .require_utf8 = true})) return json;
  return fmt::format(R"({{"base64":"{}"}})", encode_base64(*bytes));
}

std::string json_array(const std::vector<std::string>& elements) {
  return fmt::format("[{}]", fmt::join(elements, ","));
}

JsonObject& JsonObject::raw(std::string_view name, std::string_view json) {
  if (text_.size() > 1) text_ += ',';
  if (plain_json_length(name) == name.size()) {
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

std::vector<std::string> comma_separated(std::string_view text) {
  std::vector<std::string> words;
  for (size_t start = 0, end = 0; start <= text.size(); start = end + 1) {
    end = std::min(text.find(',', start), text.size());
    std::string& word = words.emplace_back(text.substr(start, end - start));
    word.erase(word.find_last_not_of(" \t") + 1);
    word.erase(0, word.find_first_not_of(" \t"));
  }
  return words;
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
