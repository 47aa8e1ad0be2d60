// Functions on the text of URLs in settings. They are pure.
#pragma once

#include <string>
#include <string_view>

#include "reactor/base/result.h"

namespace pelton::broker {

// Returns the scheme in lower case, or an empty text.
std::string url_scheme(std::string_view url);
// Returns the host in lower case, with the brackets of an IPv6 address, or an empty text.
std::string url_host(std::string_view url);
Result<std::string, std::string> path_of_file_url(std::string_view url);

// Replaces the user information, the query and the fragment with "[hidden]", because they can hold a password or an
// API key. The URL need not be well-formed.
std::string url_without_secrets(std::string_view url);
// Applies url_without_secrets to the value of a setting if it holds a URL.
std::string value_without_url_secrets(std::string_view key, std::string_view value);

}  // namespace pelton::broker
