// Sends blocking HTTP/1.1 requests for a store, and keeps the connection open between them. One thread uses it at a
// time. It follows no redirect and ignores the environment's proxies, so credentials go only to configured hosts.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "reactor/http/http_client.h"
#include "storage/object/s3_signer.h"
#include "storage/object/store_operation.h"
#include "storage/object/store_settings.h"

namespace pelton::storage {

struct HttpReply {
  [[nodiscard]] bool succeeded() const { return status / 100 == 2; }

  long status = 0;
  std::string content_range;
  std::string bucket_region;
  std::string etag;
  bool delimited = false;  // The body has a length or is chunked, so a lost connection cannot shorten it unnoticed.
  uint64_t received = 0;   // The number of body bytes so far.
  std::string body;
};

struct HttpCall {
  std::string method = "GET";
  std::string url;
  HttpHeaders headers;
  std::string form;                   // The body of a PUT or POST that does not send the source.
  std::optional<ObjectRange> source;  // The body is this part of the operation's source.
  bool uses_proxy = true;
  // If it is set, it receives the body of a successful response in place of HttpReply::body.
  std::function<StoreResult<void>(const HttpReply&, Bytes)> receive;
};

class HttpConnection {
 public:
  explicit HttpConnection(const StoreSettings& settings) : settings_(settings) {}

  // Makes one attempt. A complete response with any status is a success.
  StoreResult<HttpReply> send(const HttpCall& call, StoreOperation& operation);

 private:
  const StoreSettings& settings_;
  HttpClient client_;
};

}  // namespace pelton::storage
