// Parses the client's first OAUTHBEARER message (RFC 7628, section 3.1).
#pragma once

#include <string>
#include <string_view>

#include "reactor/base/result.h"

namespace pelton::broker::oauth {

struct InitialResponse {
  std::string authorization_id;  // It is empty if the client requests none.
  std::string_view token;        // It points into the message.
};

// Extensions must be well-formed, and are then ignored. The error never quotes the message.
Result<InitialResponse, std::string> parse_initial_response(std::string_view message);

}  // namespace pelton::broker::oauth
