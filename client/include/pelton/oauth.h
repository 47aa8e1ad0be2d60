// Tokens for the SASL mechanism OAUTHBEARER.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "pelton/error.h"

namespace pelton::client {

struct OAuthToken {
  std::string value;
  // The expiry in milliseconds since 1970. If it is 0, the client requests a token for every login.
  int64_t expires_at_ms = 0;
  std::map<std::string, std::string> extensions{};  // SASL extensions (KIP-342).
};

// Returns a token, or an error whose message contains no secret. The client calls it for its first login, and again
// after 75% of the token's lifetime. It runs on a separate thread, one call at a time, so it may block. It must not use
// the client, whose destructor waits for a call in progress.
using TokenCallback = std::function<Expected<OAuthToken>()>;

}  // namespace pelton::client
