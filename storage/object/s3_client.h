// Signs and sends S3 requests over a pool of connections, and repeats them after transient faults. It is thread-safe.
#pragma once

#include <functional>
#include <list>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "storage/object/credentials.h"

namespace pelton::storage {

struct S3Call {
  S3Request request;
  std::string body;
  std::optional<ObjectRange> source;  // This part of the operation's source replaces the body.
  decltype(HttpCall::receive) receive;
  // It interprets a successful response. Its error is treated like one of the server.
  std::function<StoreResult<void>(const HttpReply&)> accept;
  int max_attempts = 4;

  // These describe the last response.
  long status = 0;
  std::string error_code;
};

class S3Client {
 public:
  explicit S3Client(const StoreSettings& settings) : settings_(settings), credentials_(settings) {}

  // The query must be encoded, and sorted by name.
  [[nodiscard]] S3Call call_for(const char* method, std::string_view key, std::string query = {}) const;
  StoreResult<void> run(S3Call& call, StoreOperation& operation);

 private:
  StoreResult<void> attempt(S3Call& call, StoreOperation& operation);
  StoreResult<HttpReply> send(const HttpCall& call, StoreOperation& operation);

  const StoreSettings& settings_;
  CredentialCache credentials_;
  std::mutex mutex_;
  std::list<HttpConnection> idle_;
};

// Local segments are deleted after an upload, so the status 200 of a web console or a proxy must not suffice.
StoreResult<void> require_confirmation(bool confirmed);

}  // namespace pelton::storage
