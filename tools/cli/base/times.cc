#include "tools/cli/base/times.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <ctime>
#include <utility>

#include "reactor/base/java_values.h"
#include "tools/cli/base/command.h"

namespace pelton::cli {
namespace {

std::optional<int64_t> parse_short_duration(std::string_view text) {
  constexpr std::pair<std::string_view, int64_t> kUnits[] = {{"w", 604'800'000}, {"d", 86'400'000}, {"h", 3'600'000},
                                                             {"m", 60'000},      {"s", 1000},       {"ms", 1}};
  constexpr std::string_view kDigits = "0123456789";
  int64_t total = 0;
  for (const auto& [unit, unit_ms] : kUnits) {
    const std::string_view digits = text.substr(0, text.find_first_not_of(kDigits));
    const std::string_view rest = text.substr(digits.size());
    if (rest.substr(0, rest.find_first_of(kDigits)) != unit) continue;
    const std::optional<int64_t> count = parse_integer(digits);
    if (!count || *count > INT64_MAX / 8 / unit_ms) break;
    total += *count * unit_ms;
    text = rest.substr(unit.size());
    if (text.empty()) return total;
  }
  return std::nullopt;
}

}  // namespace

std::optional<int64_t> parse_time(const std::string& text) {
  if (std::optional<int64_t> milliseconds = parse_integer(text)) return milliseconds;
  if (std::optional<int64_t> age = parse_duration(std::string_view(text).substr(text.starts_with('-') ? 1 : 0))) {
    const int64_t now = wall_clock_ms();
    return std::max<int64_t>(now - *age, 0);
  }
  std::tm fields{};
  const char* rest = ::strptime(text.c_str(), "%Y-%m-%d", &fields);
  if (rest != nullptr && *rest != '\0') {
    rest = *rest == 'T' || *rest == ' ' ? ::strptime(rest + 1, "%H:%M", &fields) : nullptr;
  }
  const bool has_seconds = rest != nullptr && *rest == ':';
  if (has_seconds) rest = ::strptime(rest, ":%S", &fields);
  if (rest == nullptr) return std::nullopt;
  int64_t milliseconds = 0;
  if (has_seconds && *rest == '.') {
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

std::optional<int64_t> parse_duration(std::string_view text) {
  const std::optional<int64_t> duration = parse_java_duration_ms(text);
  // The bound keeps the callers' arithmetic from overflowing.
  return duration && *duration <= INT64_MAX / 2 ? duration : parse_short_duration(text);
}

int64_t wall_clock_ms() { return std::chrono::system_clock::now().time_since_epoch() / std::chrono::milliseconds(1); }

std::string format_duration(int64_t milliseconds) {
  const int64_t seconds = milliseconds / 1000, minutes = seconds / 60, hours = minutes / 60;
  if (hours >= 24) return fmt::format("{}d{}h", hours / 24, hours % 24);
  if (hours > 0) return fmt::format("{}h{}m", hours, minutes % 60);
  return minutes > 0 ? fmt::format("{}m{}s", minutes, seconds % 60) : fmt::format("{}s", seconds);
}

std::string format_time(int64_t milliseconds) {
  const std::time_t seconds = milliseconds / 1000;
  std::tm parts{};
  ::gmtime_r(&seconds, &parts);
  char text[32];
  return {text, std::strftime(text, sizeof(text), "%FT%TZ", &parts)};
}

}  // namespace pelton::cli
