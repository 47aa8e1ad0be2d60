#include "storage/object/s3_client.h"

#include <fmt/format.h>

#include <chrono>
#include <ctime>
#include <random>
#include <thread>
#include <utility>
#include <vector>

#include "reactor/base/backoff.h"

namespace pelton::storage {

S3Call S3Client::call_for(const char* method, std::string_view key, std::string query) const {
  S3Call call;
  call.request.method = method;
  call.request.path = settings_.bucket_path;
  if (!key.empty() || settings_.bucket_path.empty()) call.request.path += "/" + uri_encode(key, "/");
  call.request.query = std::move(query);
  call.request.headers["host"] = settings_.host;
  call.accept = [](const HttpReply& reply) { return require_confirmation(!reply.body.contains('<')); };
  return call;
}

StoreResult<void> S3Client::run(S3Call& call, StoreOperation& operation) {
  constexpr int kFirstSteps = 2;
  constexpr int kMaxSteps = 8;
  call.request.payload_hash = call.source ? "UNSIGNED-PAYLOAD" : sha256_hex(call.body);
  for (int attempts = 1;; ++attempts) {
    StoreResult<void> result = attempt(call, operation);
    if (result || result.error().kind != StoreError::Kind::kUnavailable || attempts == call.max_attempts) return result;
    // The backoff is 100 to 200 ms at first, and then doubles.
    std::chrono::milliseconds step(50 + std::random_device()() % 50);
    for (int steps = backoff_after(attempts - 1, kFirstSteps, kMaxSteps); steps > 0; --steps) {
      if (!operation.heartbeat()) return result;
      std::this_thread::sleep_for(step);
    }
  }
}

StoreResult<void> S3Client::attempt(S3Call& call, StoreOperation& operation) {
  auto keys = credentials_.get(operation);
  if (!keys) return std::unexpected(keys.error());
  S3Request request = call.request;
  sign_s3_request(request, *keys, settings_.region, std::time(nullptr));
  const HttpCall http{.method = request.method,
                      .url = fmt::format("{}://{}{}{}{}", settings_.scheme, settings_.host, request.path,
                                         request.query.empty() ? "" : "?", request.query),
                      .headers = request.headers,
                      .form = call.body,
                      .source = call.source,
                      .receive = call.receive};
  auto reply = send(http, operation);
  if (!reply) return std::unexpected(reply.error());
  call.status = reply->status;
  // CompleteMultipartUpload sends its status before it has a result.
  call.error_code = !reply->succeeded() || request.method == "POST" ? s3_error_code(reply->body) : "";
  if (reply->succeeded() && call.error_code.empty()) return call.accept(*reply);

  const std::string& authorization = request.headers["authorization"];
  std::vector<std::string> secrets = settings_.proxy_secrets;
  secrets.insert(secrets.end(), {keys->access_key, keys->secret_key, keys->session_token,
                                 authorization.substr(authorization.rfind('=') + 1)});
  StoreError error = s3_error(*reply, secrets);
  if (error.kind == StoreError::Kind::kRefused) credentials_.review(*keys, call.error_code, error);
  return std::unexpected(std::move(error));
}

// Takes the most recently used connection, which is the most likely to be still open.
StoreResult<HttpReply> S3Client::send(const HttpCall& call, StoreOperation& operation) {
  std::list<HttpConnection> own;
  std::unique_lock lock(mutex_);
  if (idle_.empty()) idle_.emplace_back(settings_);
  own.splice(own.begin(), idle_, idle_.begin());
  lock.unlock();
  auto reply = own.front().send(call, operation);
  // A new connection may reach a healthier server.
  if (reply && reply->status >= 500) return reply;
  lock.lock();
  idle_.splice(idle_.begin(), own);
  return reply;
}

StoreResult<void> require_confirmation(bool confirmed) {
  if (confirmed) return {};
  return store_failure(StoreError::Kind::kUnavailable,
                       "the response is not a confirmation from S3; check the endpoint");
}

}  // namespace pelton::storage
