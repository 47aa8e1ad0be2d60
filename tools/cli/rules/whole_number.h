// Reads the values of integer settings, and explains those that are not integers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "pelton/error.h"

namespace pelton::cli {

// Also accepts 6.048e+08 and 604800000.0, as programs that keep numbers as doubles write them. It rejects 600.000,
// whose dot may separate thousands.
std::optional<int64_t> parse_whole_number(std::string_view text);

// Returns an ending for a message, such as "; write 604800000" for the text "7d", or else an empty text. The name of
// the setting determines its unit.
std::string number_advice(std::string_view name, std::string_view text);

// Returns a message that the text is not an integer, with the advice.
std::string whole_number_refusal(std::string_view name, std::string_view text);

// Adds the advice to a broker's error about one of these settings. Any other error is returned unchanged.
client::Error with_number_advice(const client::Error& error, const std::map<std::string, std::string>& settings);

// Brokers store every quota as a double, but accept only integers for these.
bool is_integer_quota(std::string_view name);

// Returns the reason why the text is not a valid value of the quota, or an empty text.
std::string quota_refusal(std::string_view name, std::string_view text);

}  // namespace pelton::cli
