// Downloads one small document over HTTP or HTTPS. It blocks, so it must not run on a shard or on the worker pool.
//
// libcurl depends on about 30 other libraries, so it is loaded with dlopen at the first use and not linked.
#pragma once

#include <chrono>
#include <cstddef>
#include <memory>
#include <stop_token>
#include <string>

#include "reactor/base/result.h"
#include "reactor/tls/revocation.h"

namespace pelton {

struct HttpRequest {
  std::string url;           // It starts with "https://" or "http://". Redirects must keep that scheme.
  std::string proxy;         // The URL of a proxy, or an empty text for a direct connection.
  std::string trusted_pem;   // These certificates replace the system's trust anchors, unless the text is empty.
  std::string identity_pem;  // The client's certificate chain and private key, or an empty text.
  std::shared_ptr<RevocationChecker> revocation;  // If it is not null, it checks the server's certificate.
  size_t max_bytes = 0;
  std::chrono::milliseconds timeout{0};  // It covers the whole download.
  std::string form{};           // If it is not empty, the request is a POST with this body, and follows no redirect.
  std::string authorization{};  // This is the Authorization header of a POST.
};

struct HttpReply {
  long status = 0;
  std::string body;
};

Result<void, std::string> load_libcurl();

// Returns the response, whatever its status. A stop request ends the call at once.
Result<HttpReply, std::string> http_exchange(const HttpRequest& request, const std::stop_token& stop);
// Returns the body of a response with status 200.
Result<std::string, std::string> http_get(const HttpRequest& request, const std::stop_token& stop);

}  // namespace pelton
