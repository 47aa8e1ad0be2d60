// HttpClient sends HTTP and HTTPS requests with libcurl, and keeps its connections open between them. One thread uses
// it at a time. It blocks, so it must not run on a shard or on the worker pool.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <stop_token>
#include <string>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/base/result.h"
#include "reactor/tls/revocation.h"

namespace pelton {

struct HttpReply {
  long status = 0;
  std::string body;
  std::map<std::string, std::string> headers;  // It has each of the request's `reply_headers`. A missing one is empty.
};

struct HttpRequest {
  std::string url;           // It starts with "https://" or "http://".
  std::string proxy;         // The URL of a proxy, or an empty text for a direct connection.
  std::string trusted_pem;   // These certificates replace the system's trust anchors, unless the text is empty.
  std::string identity_pem;  // The client's certificate chain and private key, or an empty text.
  std::shared_ptr<RevocationChecker> revocation;  // If it is not null, it checks the server's certificate.
  size_t max_bytes = 0;                           // It limits HttpReply::body.
  std::chrono::milliseconds timeout{0};           // It covers the whole transfer, unless it is 0.
  std::chrono::milliseconds stall_timeout{0};     // It limits the time without progress of a body, unless it is 0.
  std::string trusted_file{};                     // The path of a PEM file, as an alternative to `trusted_pem`.
  bool verifies_server = true;
  bool follows_redirects = false;  // A redirect must keep the scheme.
  bool allows_http2 = true;
  long buffer_bytes = 0;  // With 0, libcurl chooses the sizes of its buffers.

  std::string method = "GET";
  std::map<std::string, std::string> headers{};
  std::string body{};  // It is sent with PUT and POST.
  std::vector<std::string> reply_headers{};

  // These callbacks are optional, and end the transfer by returning false.
  // It supplies `upload_bytes` bytes in place of `body`. A position may be read more than once.
  std::function<bool(uint64_t position, MutableBytes into)> upload{};
  uint64_t upload_bytes = 0;
  // It receives the body of a response with a 2xx status in place of HttpReply::body.
  std::function<bool(const HttpReply& reply, Bytes data)> download{};
  // It runs at least every 100 ms.
  std::function<bool()> proceed{};
};

struct HttpError {
  std::string message;
  bool permanent = false;  // A setting or the server's certificate is the cause.
};

// Loads libcurl before the first request, so that its absence can be reported at startup.
Result<void, std::string> load_libcurl();

class HttpClient {
 public:
  HttpClient() = default;
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;
  ~HttpClient();

  // Makes one attempt and returns the response, whatever its status. A stop request ends the call at once.
  Result<HttpReply, HttpError> send(const HttpRequest& request, const std::stop_token& stop);

 private:
  void* multi_ = nullptr;
};

// Downloads one small document. It follows redirects, and returns the body of a response with status 200.
Result<std::string, std::string> http_get(HttpRequest request, const std::stop_token& stop);

}  // namespace pelton
