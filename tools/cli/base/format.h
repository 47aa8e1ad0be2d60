// JSON, lists and tables. All are safe for arbitrary bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "pelton/types.h"

namespace pelton::cli {

// Returns a JSON string for valid UTF-8, {"base64":"..."} for other bytes, and null for Kafka's null.
std::string json_bytes(client::NullableBytes bytes);
// The elements must be JSON already.
std::string json_array(const std::vector<std::string>& elements);

// Builds a JSON object on one line.
class JsonObject {
 public:
  JsonObject& raw(std::string_view name, std::string_view json);
  JsonObject& bytes(std::string_view name, client::NullableBytes value) { return raw(name, json_bytes(value)); }
  JsonObject& integer(std::string_view name, int64_t value) { return raw(name, std::to_string(value)); }
  JsonObject& integer_or_null(std::string_view name, std::optional<int64_t> value) {
    return value ? integer(name, *value) : raw(name, "null");
  }
  JsonObject& boolean(std::string_view name, bool value) { return raw(name, value ? "true" : "false"); }
  // Writes null for an infinity or a NaN.
  JsonObject& real(std::string_view name, double value);
  [[nodiscard]] std::string text() const { return text_ + '}'; }
  [[nodiscard]] std::string line() const { return text_ + "}\n"; }

 private:
  std::string text_ = "{";
};

// Starts an object in an output that has several types of them.
inline JsonObject typed_json(std::string_view type) { return JsonObject().bytes("type", type); }

// Keeps empty elements.
std::vector<std::string> comma_separated(std::string_view text);

using TableRows = std::vector<std::vector<std::string>>;

// Aligns the columns, escapes control characters, and shows an empty cell as "-".
std::string table(TableRows rows);

}  // namespace pelton::cli
