#include "reactor/base/java_values.h"

#include <algorithm>
#include <charconv>
#include <clocale>
#include <cmath>
#include <cstdlib>
#include <string>

#include "reactor/base/java_properties.h"
#include "reactor/base/trim.h"

namespace pelton {
namespace {

constexpr std::string_view kDecimalDigits = "0123456789";

// These are the zeros of the scripts in the Basic Multilingual Plane.
constexpr uint16_t kUnicodeZeros[] = {0x30,   0x660,  0x6F0,  0x7C0,  0x966,  0x9E6,  0xA66,  0xAE6,  0xB66,  0xBE6,
                                      0xC66,  0xCE6,  0xD66,  0xDE6,  0xE50,  0xED0,  0xF20,  0x1040, 0x1090, 0x17E0,
                                      0x1810, 0x1946, 0x19D0, 0x1A80, 0x1A90, 0x1B50, 0x1BB0, 0x1C40, 0x1C50, 0xA620,
                                      0xA8D0, 0xA900, 0xA9D0, 0xA9F0, 0xAA50, 0xABF0, 0xFF10};

bool take_one_of(std::string_view& text, std::string_view characters) {
  if (text.empty() || !characters.contains(text.front())) return false;
  text.remove_prefix(1);
  return true;
}

std::string_view take_run_of(std::string_view& text, std::string_view characters) {
  const std::string_view run = text.substr(0, text.find_first_not_of(characters));
  text.remove_prefix(run.size());
  return run;
}

int take_sign(std::string_view& text) { return take_one_of(text, "+") || !take_one_of(text, "-") ? 1 : -1; }

// Consumes a digit of any script, and returns it in ASCII.
std::optional<char> take_unicode_digit(std::string_view& text) {
  for (uint32_t zero : kUnicodeZeros) {
    std::string bytes;
    append_utf8(bytes, zero);
    // The digits of a script differ only in their last byte.
    for (char digit = '0'; digit <= '9'; ++digit, ++bytes.back()) {
      if (!text.starts_with(bytes)) continue;
      text.remove_prefix(bytes.size());
      return digit;
    }
  }
  return std::nullopt;
}

// If the text starts with a number of this unit, consumes both and adds the value to `total_ns`.
bool take_duration_part(std::string_view& text, std::string_view unit, int64_t unit_seconds, __int128_t& total_ns) {
  constexpr int64_t kSecondNs = 1'000'000'000;
  std::string_view rest = text;
  const int sign = take_sign(rest);
  const std::string_view digits = take_run_of(rest, kDecimalDigits);
  std::string fraction(unit_seconds == 1 && take_one_of(rest, ".,") ? take_run_of(rest, kDecimalDigits) : "");
  if (digits.empty() || !take_one_of(rest, unit)) return false;
  fraction.resize(9, '0');
  const __int128_t count = parse_java_long(digits).value_or(INT64_MAX);
  total_ns += sign * (count * unit_seconds * kSecondNs + *parse_java_long(fraction));
  text = rest;
  return true;
}

}  // namespace

std::string_view java_trim(std::string_view text) {
  while (!text.empty() && static_cast<unsigned char>(text.front()) <= ' ') text.remove_prefix(1);
  while (!text.empty() && static_cast<unsigned char>(text.back()) <= ' ') text.remove_suffix(1);
  return text;
}

Result<int64_t, std::errc> parse_java_long(std::string_view text) {
  std::string ascii = take_sign(text) < 0 ? "-" : "";
  ascii += take_run_of(text, kDecimalDigits);
  while (!text.empty()) {
    const std::optional<char> digit = take_unicode_digit(text);
    if (!digit) return std::unexpected(std::errc::invalid_argument);
    ascii += *digit;
  }
  int64_t number = 0;
  const std::errc error = std::from_chars(ascii.data(), ascii.data() + ascii.size(), number).ec;
  if (error != std::errc()) return std::unexpected(error);
  return number;
}

std::optional<double> parse_java_double(std::string_view text) {
  std::string number(java_trim(text));
  if (!number.empty() && std::string_view("dDfF").contains(number.back())) number.pop_back();
  // Unlike C, Java requires the exponent of a hexadecimal number.
  const bool is_hexadecimal = number.contains('x') || number.contains('X');
  if (number.empty() || (is_hexadecimal && !number.contains('p') && !number.contains('P'))) return std::nullopt;
  static const locale_t kPlainLocale = newlocale(LC_ALL_MASK, "C", nullptr);
  char* end = nullptr;
  const double value = strtod_l(number.c_str(), &end, kPlainLocale);
  if (end != number.data() + number.size() || !std::isfinite(value)) return std::nullopt;
  return value;
}

std::optional<bool> parse_java_boolean(std::string_view text) {
  auto is = [&](std::string_view word) {
    return std::ranges::equal(java_trim(text), word, [](char given, char letter) { return (given | 0x20) == letter; });
  };
  if (is("true")) return true;
  if (is("false")) return false;
  return std::nullopt;
}

std::vector<std::string_view> split_java_list(std::string_view text) {
  std::vector<std::string_view> elements;
  text = java_trim(text);
  if (text.empty()) return elements;
  while (true) {
    const size_t comma = text.find(',');
    elements.push_back(trim(text.substr(0, comma)));
    if (comma == std::string_view::npos) return elements;
    text.remove_prefix(comma + 1);
  }
}

std::optional<int64_t> parse_java_duration_ms(std::string_view text) {
  const int sign = take_sign(text);
  // Java rejects an empty time part only if its T is a capital letter.
  if (!take_one_of(text, "Pp") || text.ends_with('T')) return std::nullopt;
  __int128_t total_ns = 0;
  bool has_part = take_duration_part(text, "Dd", 86'400, total_ns);
  if (take_one_of(text, "Tt")) {
    has_part |= take_duration_part(text, "Hh", 3'600, total_ns);
    has_part |= take_duration_part(text, "Mm", 60, total_ns);
    has_part |= take_duration_part(text, "Ss", 1, total_ns);
  }
  total_ns *= sign;
  if (!has_part || !text.empty() || total_ns < 0) return std::nullopt;
  return static_cast<int64_t>(std::min<__int128_t>(total_ns / 1'000'000, INT64_MAX));
}

std::optional<HostAndPort> split_host_and_port(std::string_view text) {
  HostAndPort parts;
  if (const size_t end = text.find("://"); end != std::string_view::npos) {
    parts.scheme = text.substr(0, end);
    text.remove_prefix(end + 3);
  }
  const size_t colon = text.rfind(':');
  if (colon == std::string_view::npos || text.ends_with(']')) return std::nullopt;
  parts.host = text.substr(0, colon);
  parts.bracketed = parts.host.starts_with('[') && parts.host.ends_with(']');
  if (parts.bracketed) parts.host = parts.host.substr(1, parts.host.size() - 2);
  uint16_t port = 0;
  const auto [end, error] = std::from_chars(text.begin() + colon + 1, text.end(), port);
  if (error == std::errc() && end == text.end()) parts.port = port;
  return parts;
}

bool has_host_characters(std::string_view host) {
  return std::ranges::all_of(host, [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || std::string_view("0123456789.-_:%").contains(c);
  });
}

}  // namespace pelton
