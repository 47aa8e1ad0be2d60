#include "broker/data/share/offset_reset.h"

#include <algorithm>

#include "reactor/base/java_values.h"

namespace pelton::broker::share {

std::optional<int64_t> reset_timestamp(std::string_view setting, int64_t now_ms) {
  constexpr std::string_view kPrefix = "by_duration:";
  if (!setting.starts_with(kPrefix)) return std::nullopt;
  return std::max<int64_t>(0, now_ms - parse_java_duration_ms(setting.substr(kPrefix.size())).value_or(now_ms));
}

}  // namespace pelton::broker::share
