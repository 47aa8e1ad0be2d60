// Builds the library's errors from Kafka's error codes.
#pragma once

#include <cstdint>
#include <string_view>

#include "pelton/error.h"

namespace pelton::client::detail {

// Returns no error for code 0. The message reads "<context>: <NAME OF THE CODE>: <detail>". `detail` is the broker's
// own text, so it is shortened and its control characters are escaped.
Error broker_error(int16_t code, std::string_view context, std::string_view detail = {});

}  // namespace pelton::client::detail
