// Explains for the log why a frame is rejected. The texts never quote the frame, which may contain a password.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "reactor/base/bytes.h"

namespace pelton::broker {

// The headers of all APIs start with these fields, including the APIs that proto::read_request_head() does not know.
struct CommonHeader {
  static std::optional<CommonHeader> read(Bytes frame);

  int16_t api_key = 0;
  int16_t api_version = 0;
  std::string_view client_id;
};

std::string explain_unsupported_request(int16_t api_key, int16_t api_version, bool controller_listener);

// Explains a frame that proto::read_request_head() has rejected.
std::string explain_invalid_header(Bytes frame, bool awaits_login);

}  // namespace pelton::broker
