// Advice for an unknown key that is misspelled or has the wrong unit, such as log.retention.days. The function is pure.
#pragma once

#include <functional>
#include <string>
#include <string_view>

namespace pelton::broker {

// Returns the end of a message: "; use log.retention.hours=720" if `is_key` accepts the name with another unit, or else
// a suggestion of the similar key `near`. Both `near` and the result can be empty. Only a numeric value is shown.
std::string key_advice(std::string_view name, std::string_view value, std::string_view near,
                       const std::function<bool(std::string_view)>& is_key);

}  // namespace pelton::broker
