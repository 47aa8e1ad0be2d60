// ConfigFault: why a change of configuration is refused, with Apache Kafka's error code.
#pragma once

#include <expected>
#include <string>
#include <utility>

#include "proto/messages/error_code.h"

namespace pelton::broker {

struct ConfigFault {
  proto::ErrorCode error = proto::ErrorCode::kNone;
  std::string why;  // one sentence; empty without an error
};

// Creates the error of a Result<T, std::string>, which is how the parsers and checks of this folder refuse a value.
inline std::unexpected<std::string> fail(std::string why) { return std::unexpected(std::move(why)); }

}  // namespace pelton::broker
