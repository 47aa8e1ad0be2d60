#include "proto/wire/json_dump.h"

#include <charconv>
#include <cmath>
#include <cstdint>

#include "reactor/base/base64.h"
#include "reactor/base/json_string.h"

namespace pelton::proto {
namespace {

template <class T>
void append_number(std::string& out, T value) {
  char digits[32];
  auto end = std::to_chars(digits, digits + sizeof digits, value).ptr;
  out.append(digits, end);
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
  append_json_string(out_, value);
}

void JsonDump::bytes(Bytes value) { text(encode_base64(as_text(value))); }

void JsonDump::records(std::string_view name, const Records& value) {
  if (value.null || !value.bytes.empty()) {
    key(name);
    return value.null ? null() : bytes(value.bytes);
  }
  key(std::string(name) + "SizeInBytes");
  integer(value.external_size);
}

}  // namespace pelton::proto
