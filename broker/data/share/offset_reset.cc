#include "broker/data/share/offset_reset.h"

#include <algorithm>
#include <charconv>

namespace pelton::broker::share {

std::optional<int64_t> reset_timestamp(std::string_view setting, int64_t now_ms) {
  constexpr std::string_view kPrefix = "by_duration:P";
  if (!setting.starts_with(kPrefix)) return std::nullopt;
  double seconds = 0;
  const char* const end = setting.data() + setting.size();
  for (const char* at = setting.data() + kPrefix.size(); at < end; ++at) {
    if (*at == 'T') continue;
    double number = 0;
    const auto [unit, error] = std::from_chars(at, end, number, std::chars_format::fixed);
    if (error != std::errc{} || unit == end) return 0;
    seconds += number * (*unit == 'D' ? 86'400 : *unit == 'H' ? 3'600 : *unit == 'M' ? 60 : 1);
    at = unit;
  }
  return static_cast<int64_t>(std::max(0.0, static_cast<double>(now_ms) - seconds * 1'000));
}

}  // namespace pelton::broker::share
