#include "storage/object/s3_uploader.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <memory>
#include <utility>
#include <vector>

#include "reactor/base/base64.h"

namespace pelton::storage {
namespace {

// It is below the limit of 100 MB that some content delivery networks have.
constexpr uint64_t kFallbackPartBytes = 64 << 20;
constexpr size_t kMaxLeftoverUploads = 1'000;

// The server verifies the upload against this digest, which the signature covers.
StoreResult<std::string> content_md5(ObjectRange source, StoreOperation& operation) {
  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> context(EVP_MD_CTX_new(), &EVP_MD_CTX_free);
  if (context == nullptr || EVP_DigestInit(context.get(), EVP_md5()) != 1)
    return store_failure(StoreError::Kind::kRefused, "OpenSSL does not provide MD5");
  std::vector<uint8_t> buffer;
  for (uint64_t done = 0; done < source.length; done += buffer.size()) {
    buffer.resize(std::min(source.length - done, kStoreBufferBytes));
    if (auto read = operation.read_source(source.position + done, buffer); !read) return std::unexpected(read.error());
    EVP_DigestUpdate(context.get(), buffer.data(), buffer.size());
  }
  std::array<uint8_t, 16> digest{};
  EVP_DigestFinal(context.get(), digest.data(), nullptr);
  return encode_base64(as_text(digest));
}

}  // namespace

StoreResult<void> S3Uploader::run(StoreOperation& operation) {
  // Each repetition has smaller parts than the one before.
  while (true) {
    const uint64_t part_bytes = std::min(part_bytes_.load(), operation.range.length);
    auto result = part_bytes == operation.range.length ? put_whole(operation) : put_in_parts(part_bytes, operation);
    if (result) abort_leftovers();
    if (result || result.error().kind != StoreError::Kind::kRefused || part_bytes_ >= part_bytes) return result;
  }
}

// S3 refuses these headers on the other requests of an object.
S3Call S3Uploader::creating_call(const char* method, const std::string& key, std::string query) const {
  S3Call call = client_.call_for(method, key, std::move(query));
  HttpHeaders& headers = call.request.headers;
  headers["content-type"] = "application/octet-stream";
  if (!settings_.storage_class.empty()) headers["x-amz-storage-class"] = settings_.storage_class;
  if (!settings_.encryption.empty()) headers["x-amz-server-side-encryption"] = settings_.encryption;
  if (!settings_.kms_key.empty()) headers["x-amz-server-side-encryption-aws-kms-key-id"] = settings_.kms_key;
  return call;
}

StoreResult<std::string> S3Uploader::put(S3Call call, ObjectRange source, StoreOperation& operation) {
  auto digest = content_md5(source, operation);
  if (!digest) return digest;
  call.request.headers["content-md5"] = *digest;
  call.source = source;
  std::string etag;
  call.accept = [&etag](const HttpReply& reply) {
    etag = reply.etag;
    return require_confirmation(!etag.empty() && !reply.body.contains('<'));
  };
  auto result = client_.run(call, operation);
  if (result) return etag;
  if (call.status == 413 || call.error_code == "EntityTooLarge" || call.error_code == "MaxMessageLengthExceeded") {
    std::scoped_lock lock(mutex_);
    part_bytes_ = std::min(part_bytes_.load(), std::clamp(source.length / 2, kMinPartBytes, kFallbackPartBytes));
    result.error().message += "; the store and its proxies must accept requests of at least 5 MiB";
  }
  return std::unexpected(std::move(result.error()));
}

StoreResult<void> S3Uploader::put_whole(StoreOperation& operation) {
  auto etag = put(creating_call("PUT", operation.key, ""), {0, operation.range.length}, operation);
  if (!etag) return std::unexpected(std::move(etag.error()));
  return {};
}

StoreResult<void> S3Uploader::put_in_parts(uint64_t part_bytes, StoreOperation& operation) {
  Multipart upload{operation.key, ""};
  S3Call create = creating_call("POST", operation.key, "uploads=");
  create.accept = [&upload](const HttpReply& reply) {
    const std::string id = parse_upload_id(reply.body);
    upload.query = "uploadId=" + uri_encode(id);
    return require_confirmation(!id.empty());
  };
  if (auto created = client_.run(create, operation); !created) return created;
  auto result = send_parts(upload, part_bytes, operation);
  if (result) return result;
  // An abandoned operation can send nothing. A shutdown waits 1 s for this thread.
  StoreOperation brief;
  brief.deadline = StoreClock::now() + std::chrono::milliseconds(500);
  abort(std::move(upload), operation.heartbeat() ? operation : brief);
  return result;
}

// All parts but the last have the same size, which some services require.
StoreResult<void> S3Uploader::send_parts(const Multipart& upload, uint64_t part_bytes, StoreOperation& operation) {
  std::vector<std::string> etags;
  for (uint64_t position = 0; position < operation.range.length; position += part_bytes) {
    S3Call part = client_.call_for("PUT", upload.key, fmt::format("partNumber={}&{}", etags.size() + 1, upload.query));
    auto etag = put(std::move(part), {position, std::min(part_bytes, operation.range.length - position)}, operation);
    if (!etag) return std::unexpected(std::move(etag.error()));
    etags.push_back(std::move(*etag));
  }
  S3Call complete = client_.call_for("POST", upload.key, upload.query);
  complete.request.headers["content-type"] = "application/xml";
  complete.body = completion_document(etags);
  complete.accept = [](const HttpReply& reply) { return require_confirmation(confirms_completion(reply.body)); };
  auto result = client_.run(complete, operation);
  // An attempt whose response was lost may have completed the upload.
  if (!result && complete.error_code == "NoSuchUpload") result.error().kind = StoreError::Kind::kUnavailable;
  return result;
}

bool S3Uploader::abort(Multipart upload, StoreOperation& operation) {
  S3Call call = client_.call_for("DELETE", upload.key, upload.query);
  call.max_attempts = 1;
  const auto result = client_.run(call, operation);
  if (result || result.error().kind != StoreError::Kind::kUnavailable) return true;
  std::scoped_lock lock(mutex_);
  if (leftovers_.size() == kMaxLeftoverUploads) leftovers_.pop_front();
  leftovers_.push_back(std::move(upload));
  return false;
}

// The result of a successful upload waits for this, so its time is limited.
void S3Uploader::abort_leftovers() {
  StoreOperation operation;
  operation.deadline =
      StoreClock::now() + std::chrono::milliseconds(std::min<int64_t>(settings_.stall_timeout_ms / 2, 2'000));
  while (operation.heartbeat()) {
    std::unique_lock lock(mutex_);
    if (leftovers_.empty()) return;
    Multipart upload = std::move(leftovers_.front());
    leftovers_.pop_front();
    lock.unlock();
    if (!abort(std::move(upload), operation)) return;
  }
}

}  // namespace pelton::storage
