// Derives the proxy and the TLS stores of a download from settings. The functions that read stores block.
#pragma once

#include <string>
#include <string_view>

#include "broker/core/config/config_layers.h"
#include "reactor/base/result.h"
#include "reactor/http/http_client.h"

namespace pelton::broker {

// Returns the proxy that Java's properties select for the URL, as a URL, or an empty text for a direct connection.
std::string proxy_for(std::string_view url, const ConfigTexts& java_properties);

// Returns a request for an http or https URL. `ssl_options` has keys such as ssl.truststore.location. If it names no
// truststore, that of javax.net.ssl.trustStore applies.
Result<HttpRequest, std::string> make_http_request(std::string_view url, const ConfigTexts& ssl_options,
                                                   const ConfigTexts& java_properties);

}  // namespace pelton::broker
