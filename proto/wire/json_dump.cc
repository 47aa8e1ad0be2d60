#include "proto/wire/json_dump.h"

#include <charconv>
#include <cmath>
#include <cstdint>

#include "reactor/base/printable.h"

namespace pelton::proto {
namespace {

template <class T>
void append_number(std::string& out, T value) {
  char digits[32];
  auto end = std::to_chars(digits, digits + sizeof digits, value).ptr;
  out.append(digits, end);
}

void append_as_code(std::string& out, char c) {
  static constexpr char kHex[] = "0123456789abcdef";
  auto byte = static_cast<uint8_t>(c);
  out += "\\u00";
  out += kHex[byte >> 4];
  out += kHex[byte & 15];
}

}  // namespace

// A comma, unless this is the first value here or follows its key.
void JsonDump::separate() {
  if (out_.size() == begin_) return;
  char last = out_.back();
  if (last != '{' && last != '[' && last != ':') out_ += ',';
}

void JsonDump::open(char bracket) {
  separate();
  out_ += bracket;
}

void JsonDump::key(std::string_view name) {
  text(name);
  out_ += ':';
}

void JsonDump::null() {
  separate();
  out_ += "null";
}

void JsonDump::boolean(bool value) {
  separate();
  out_ += value ? "true" : "false";
}

void JsonDump::integer(int64_t value) {
  separate();
  append_number(out_, value);
}

void JsonDump::real(double value) {
  if (std::isnan(value)) return text("NaN");
  if (std::isinf(value)) return text(value > 0 ? "Infinity" : "-Infinity");
  separate();
  append_number(out_, value);
}

void JsonDump::text(std::string_view value) {
  separate();
  out_ += '"';
  while (!value.empty()) {
    size_t length = printable_length(value);
    if (length == 0) {
      // A control character has its code; a byte that is no UTF-8 stands as the character of its number.
      if (value.size() > 1 && value[0] == '\xc2' && (value[1] & 0xe0) == 0x80) value.remove_prefix(1);
      append_as_code(out_, value[0]);
      value.remove_prefix(1);
      continue;
    }
    if (value[0] == '"' || value[0] == '\\') out_ += '\\';
    out_ += value.substr(0, length);
    value.remove_prefix(length);
  }
  out_ += '"';
}

void JsonDump::bytes(Bytes value) {
  static constexpr char kAlphabet[] =
      "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
  separate();
  out_ += '"';
  for (size_t i = 0; i < value.size(); i += 3) {
    size_t have = value.size() - i;
    uint32_t bits = static_cast<uint32_t>(value[i]) << 16;
    if (have > 1) bits |= static_cast<uint32_t>(value[i + 1]) << 8;
    if (have > 2) bits |= value[i + 2];
    out_ += kAlphabet[bits >> 18];
    out_ += kAlphabet[(bits >> 12) & 63];
    out_ += have > 1 ? kAlphabet[(bits >> 6) & 63] : '=';
    out_ += have > 2 ? kAlphabet[bits & 63] : '=';
  }
  out_ += '"';
}

void JsonDump::records(std::string_view name, const Records& value) {
  if (value.null || !value.bytes.empty()) {
    key(name);
    return value.null ? null() : bytes(value.bytes);
  }
  key(std::string(name) + "SizeInBytes");
  integer(value.external_size);
}

}  // namespace pelton::proto
