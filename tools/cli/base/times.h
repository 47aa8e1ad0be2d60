// Converts times and durations between text and milliseconds.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pelton::cli {

// Describes the input of parse_time() in messages.
constexpr std::string_view kTimeForms =
    "an age such as 1h or 2d12h, a date such as 2026-01-31, a time such as 2026-01-31T12:00:00Z, or milliseconds "
    "since 1970";

// Accepts milliseconds since the epoch, a duration before now, or YYYY-MM-DD[Thh:mm[:ss[.sss]][zone]], in which a blank
// may replace the T. The default zone is UTC.
std::optional<int64_t> parse_time(const std::string& text);
// Accepts numbers with the units w, d, h, m, s and ms, such as 1h30m. It also accepts the form PnDTnHnMnS of ISO 8601,
// in which each part is optional and the seconds may have a fraction.
std::optional<int64_t> parse_duration(std::string_view text);
// Returns the milliseconds since the epoch.
int64_t wall_clock_ms();
// Returns the two largest units, such as 2d3h, 5m10s or 0s, which parse_duration() accepts.
std::string format_duration(int64_t milliseconds);
// Returns YYYY-MM-DDThh:mm:ssZ.
std::string format_time(int64_t milliseconds);

}  // namespace pelton::cli
