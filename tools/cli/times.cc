#include "tools/cli/times.h"

#include <cctype>
#include <ctime>

#include "tools/cli/command.h"

namespace pelton::cli {

std::optional<int64_t> parse_time(const std::string& text) {
  if (std::optional<int64_t> milliseconds = parse_integer(text)) return milliseconds;
  std::tm fields{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%dT%H:%M:%S", &fields);
  if (rest == nullptr) return std::nullopt;
  int64_t milliseconds = 0;
  if (*rest == '.') {
    ++rest;
    for (int weight = 100; *rest >= '0' && *rest <= '9'; weight /= 10) milliseconds += (*rest++ - '0') * weight;
  }
  std::tm zone{};
  if (*rest != '\0') rest = ::strptime(rest, "%z", &zone);
  int day = fields.tm_mday;
  int64_t seconds = ::timegm(&fields) - zone.tm_gmtoff;
  // timegm() moves a day that does not exist, such as February 30, into the next month.
  if (rest == nullptr || *rest != '\0' || fields.tm_mday != day) return std::nullopt;
  return seconds * 1000 + milliseconds;
}

std::optional<int64_t> parse_iso_duration(std::string_view text) {
  auto take = [&](char letter) {
    bool found = !text.empty() && std::toupper(static_cast<unsigned char>(text[0])) == letter;
    if (found) text.remove_prefix(1);
    return found;
  };
  auto take_digits = [&] {
    std::string_view digits = text.substr(0, text.find_first_not_of("0123456789"));
    text.remove_prefix(digits.size());
    return digits;
  };
  int64_t total = 0;
  // Adds a number with this unit if the text starts with one. The bound keeps the sum from overflowing.
  auto take_part = [&](char unit, int64_t unit_ms) {
    std::string_view start = text;
    std::optional<int64_t> count = parse_integer(take_digits());
    std::string fraction(unit == 'S' && take('.') ? take_digits() : "");
    if (!count || *count > INT64_MAX / 8 / unit_ms || !take(unit)) {
      text = start;
      return false;
    }
    fraction.resize(3, '0');
    total += *count * unit_ms + *parse_integer(fraction);
    return true;
  };
  if (!take('P')) return std::nullopt;
  bool valid = take_part('D', 86'400'000);
  if (take('T')) {
    bool hours = take_part('H', 3'600'000);
    bool minutes = take_part('M', 60'000);
    valid = take_part('S', 1000) || hours || minutes;
  }
  return valid && text.empty() ? std::optional(total) : std::nullopt;
}

std::string format_time(int64_t milliseconds) {
  const std::time_t seconds = milliseconds / 1000;
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  char text[32];
  return {text, std::strftime(text, sizeof(text), "%FT%TZ", &parts)};
}

}  // namespace pelton::cli
