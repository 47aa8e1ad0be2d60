// Requests OAUTHBEARER tokens with OAuth's client credentials grant (RFC 6749, section 4.4).
#pragma once

#include <string>

#include "client/config/property_reader.h"
#include "pelton/oauth.h"

namespace pelton::client::detail {

// Returns a callback that requests a token from `url`, which starts with "https://" or "http://". `jaas` contains the
// options of sasl.jaas.config. No message repeats the URL, the secret or text from the server's response.
TokenCallback read_token_endpoint(PropertyReader& reader, const std::string& url, const Properties& jaas);

}  // namespace pelton::client::detail
