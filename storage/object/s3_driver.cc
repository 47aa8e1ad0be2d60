#include "storage/object/s3_driver.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <ctime>
#include <list>
#include <mutex>
#include <random>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "reactor/base/backoff.h"
#include "reactor/base/base64.h"
#include "storage/object/credentials.h"

namespace pelton::storage {
namespace {

// The server verifies the upload against this digest, which the signature covers.
StoreResult<std::string> content_md5(StoreOperation& operation) {
  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), &EVP_MD_CTX_free);
  if (context == nullptr || EVP_DigestInit(context.get(), EVP_md5()) != 1)
    return store_failure(StoreError::Kind::kRefused, "OpenSSL does not provide MD5");
  std::vector<uint8_t> buffer;
  for (uint64_t done = 0; done < operation.range.length; done += buffer.size()) {
    buffer.resize(std::min(operation.range.length - done, kStoreBufferBytes));
    if (auto read = operation.read_source(done, buffer); !read) return std::unexpected(read.error());
    EVP_DigestUpdate(context.get(), buffer.data(), buffer.size());
  }
  std::array<uint8_t, 16> digest{};
  EVP_DigestFinal(context.get(), digest.data(), nullptr);
  return encode_base64(as_text(digest));
}

// Writes the body of one GetObject response to the target. libcurl delivers 16 KiB at a time, and larger writes are
// cheaper.
class ObjectDownload {
 public:
  explicit ObjectDownload(StoreOperation& operation) : operation_(operation) {}

  StoreResult<void> receive(const HttpReply& reply, Bytes data) {
    if (auto valid = reply.received == 0 ? check_head(reply) : StoreResult<void>(); !valid) return valid;
    if (data.size() > operation_.range.length - reply.received) {
      return whole() ? store_failure(kDamaged, "the object is larger than expected")
                     : store_failure(kRefused, "the server ignores the Range header");
    }
    buffer_.append(as_text(data));
    // Aligned writes let the page cache use large folios.
    return buffer_.size() >= kStoreBufferBytes ? flush(kStoreBufferBytes) : StoreResult<void>();
  }

  StoreResult<void> finish(const HttpReply& reply) {
    if (auto valid = check_head(reply); !valid) return valid;
    if (whole() || reply.received == operation_.range.length) return flush(buffer_.size());
    return reply.status == 200 ? store_failure(kDamaged, "the object is shorter than expected")
                               : store_failure(kUnavailable, "the response is incomplete");
  }

 private:
  using enum StoreError::Kind;

  [[nodiscard]] bool whole() const { return operation_.type == StoreOperation::Type::kGet; }

  [[nodiscard]] StoreResult<void> check_head(const HttpReply& reply) const {
    if (reply.status == 200 ? !reply.delimited : whole())
      return store_failure(kUnavailable, "the response may be incomplete");
    return whole() ? StoreResult<void>() : check_content_range(reply, operation_.range);
  }

  StoreResult<void> flush(size_t size) {
    auto done = operation_.write_target(written_, as_bytes(buffer_).first(size));
    written_ += size;
    buffer_.erase(0, size);
    return done;
  }

  StoreOperation& operation_;
  std::string buffer_;
  uint64_t written_ = 0;
};

class S3Driver final : public StoreDriver {
 public:
  explicit S3Driver(StoreSettings settings) : settings_(std::move(settings)) {}

  StoreResult<void> run(StoreOperation& operation) override {
    constexpr int kMaxAttempts = 4;
    constexpr int kFirstSteps = 2;
    constexpr int kMaxSteps = 8;
    auto request = request_for(operation);
    if (!request) return std::unexpected(request.error());
    for (int attempts = 1;; ++attempts) {
      StoreResult<void> result = attempt(*request, operation);
      if (result || result.error().kind != kUnavailable || attempts == kMaxAttempts) return result;
      // The backoff is 100 to 200 ms at first, and then doubles.
      std::chrono::milliseconds step(50 + std::random_device()() % 50);
      for (int steps = backoff_after(attempts - 1, kFirstSteps, kMaxSteps); steps > 0; --steps) {
        if (!operation.heartbeat()) return result;
        std::this_thread::sleep_for(step);
      }
    }
  }

 private:
  using enum StoreError::Kind;
  using enum StoreOperation::Type;

  StoreResult<S3Request> request_for(StoreOperation& operation) const {
    S3Request request;
    request.method = operation.type == kPut ? "PUT" : operation.type == kRemove ? "DELETE" : "GET";
    request.path = fmt::format("{}/{}", settings_.bucket_path, uri_encode(operation.key, "/"));
    request.headers["host"] = settings_.host;
    request.payload_hash = operation.type == kPut ? "UNSIGNED-PAYLOAD" : sha256_hex("");
    if (operation.type == kPut) {
      auto digest = content_md5(operation);
      if (!digest) return std::unexpected(digest.error());
      request.headers["content-md5"] = *digest;
      request.headers["content-type"] = "application/octet-stream";
      if (!settings_.storage_class.empty()) request.headers["x-amz-storage-class"] = settings_.storage_class;
    } else if (operation.type == kGetRange) {
      auto [position, length] = operation.range;
      request.headers["range"] = fmt::format("bytes={}-{}", position, position + length - 1);
    } else if (operation.type == kList) {
      request.path = settings_.bucket_path.empty() ? "/" : settings_.bucket_path;
      if (!operation.token.empty()) request.query = fmt::format("continuation-token={}&", uri_encode(operation.token));
      request.query += "list-type=2&prefix=" + uri_encode(operation.key);
    }
    return request;
  }

  StoreResult<void> attempt(S3Request request, StoreOperation& operation) {
    auto keys = credentials_.get(operation);
    if (!keys) return std::unexpected(keys.error());
    sign_s3_request(request, *keys, settings_.region, std::time(nullptr));
    HttpCall call;
    call.method = request.method;
    call.url = fmt::format("{}://{}{}{}{}", settings_.scheme, settings_.host, request.path,
                           request.query.empty() ? "" : "?", request.query);
    call.headers = std::move(request.headers);
    call.sends_source = operation.type == kPut;
    ObjectDownload download(operation);
    if (operation.type == kGet || operation.type == kGetRange)
      call.receive = [&](const HttpReply& head, Bytes data) { return download.receive(head, data); };
    auto reply = send(call, operation);
    if (!reply) return std::unexpected(reply.error());
    if (reply->succeeded()) return call.receive ? download.finish(*reply) : accept(*reply, operation);

    StoreError error = s3_error(*reply);
    if (error.kind == kNotFound && operation.type == kRemove) return {};
    std::string code = s3_error_code(reply->body);
    bool stale = code == "ExpiredToken" || code == "InvalidToken" || code == "TokenRefreshRequired";
    if (stale && credentials_.discard(*keys)) error.kind = kUnavailable;
    return std::unexpected(std::move(error));
  }

  static StoreResult<void> accept(const HttpReply& reply, StoreOperation& operation) {
    if (operation.type == kList) {
      auto page = parse_object_page(reply.body, operation.key);
      if (!page || (!operation.token.empty() && page->next_token == operation.token))
        return store_failure(kUnavailable, "the listing is malformed");
      operation.output.page = std::move(*page);
      return {};
    }
    // Local segments are deleted after an upload, so the status 200 of a web console or a proxy must not suffice.
    if (reply.body.contains('<') || (operation.type == kPut && !reply.has_etag))
      return store_failure(kUnavailable, "the response is not a confirmation from S3; check the endpoint");
    return {};
  }

  // Takes the most recently used connection, which is the most likely to be still open.
  StoreResult<HttpReply> send(const HttpCall& call, StoreOperation& operation) {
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

  const StoreSettings settings_;
  CredentialCache credentials_{settings_};
  std::mutex mutex_;
  std::list<HttpConnection> idle_;
};

}  // namespace

std::unique_ptr<StoreDriver> make_s3_driver(const StoreSettings& settings) {
  return std::make_unique<S3Driver>(settings);
}

}  // namespace pelton::storage
