// Converts times and durations between text and milliseconds.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pelton::cli {

// Accepts milliseconds since the epoch, or YYYY-MM-DDThh:mm:ss with optional .sss and an optional zone.
std::optional<int64_t> parse_time(const std::string& text);
// Accepts the form PnDTnHnMnS of ISO 8601, in which each part is optional and the seconds may have a fraction.
std::optional<int64_t> parse_iso_duration(std::string_view text);
// Returns YYYY-MM-DDThh:mm:ssZ.
std::string format_time(int64_t milliseconds);

}  // namespace pelton::cli
