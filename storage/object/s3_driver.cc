#include "storage/object/s3_driver.h"

#include <fmt/format.h>

#include <string>
#include <utility>

#include "storage/object/s3_uploader.h"

namespace pelton::storage {
namespace {

// Writes the body of a GetObject response to the target. libcurl delivers 16 KiB at a time, and larger writes are
// cheaper.
class ObjectDownload {
 public:
  explicit ObjectDownload(StoreOperation& operation) : operation_(operation) {}

  StoreResult<void> receive(const HttpReply& reply, Bytes data) {
    if (auto valid = reply.received == 0 ? begin(reply) : StoreResult<void>(); !valid) return valid;
    if (data.size() > operation_.range.length - reply.received) {
      return whole() ? store_failure(kDamaged, "the object is larger than expected")
                     : store_failure(kRefused, "the server ignores the Range header");
    }
    buffer_.append(as_text(data));
    // Aligned writes let the page cache use large folios.
    return buffer_.size() >= kStoreBufferBytes ? flush(kStoreBufferBytes) : StoreResult<void>();
  }

  StoreResult<void> finish(const HttpReply& reply) {
    if (auto valid = reply.received == 0 ? begin(reply) : StoreResult<void>(); !valid) return valid;
    if (whole() || reply.received == operation_.range.length) return flush(buffer_.size());
    return reply.status == 200 ? store_failure(kDamaged, "the object is shorter than expected")
                               : store_failure(kUnavailable, "the response is incomplete");
  }

 private:
  using enum StoreError::Kind;

  [[nodiscard]] bool whole() const { return operation_.type == StoreOperation::Type::kGet; }

  // Checks the head of a response, and drops what an earlier attempt has received.
  StoreResult<void> begin(const HttpReply& reply) {
    buffer_.clear();
    written_ = 0;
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
    if (operation.type == kPut) return uploader_.run(operation);
    if (operation.type == kRemove) return remove(operation);
    return operation.type == kList ? list(operation) : get(operation);
  }

 private:
  using enum StoreError::Kind;
  using enum StoreOperation::Type;

  StoreResult<void> get(StoreOperation& operation) {
    S3Call call = client_.call_for("GET", operation.key);
    if (operation.type == kGetRange) {
      auto [position, length] = operation.range;
      call.request.headers["range"] = fmt::format("bytes={}-{}", position, position + length - 1);
    }
    ObjectDownload download(operation);
    call.receive = [&](const HttpReply& head, Bytes data) { return download.receive(head, data); };
    call.accept = [&](const HttpReply& reply) { return download.finish(reply); };
    return client_.run(call, operation);
  }

  StoreResult<void> remove(StoreOperation& operation) {
    S3Call call = client_.call_for("DELETE", operation.key);
    StoreResult<void> result = client_.run(call, operation);
    return !result && result.error().kind == kNotFound ? StoreResult<void>() : result;
  }

  StoreResult<void> list(StoreOperation& operation) {
    const std::string& token = operation.token;
    std::string query = token.empty() ? "" : fmt::format("continuation-token={}&", uri_encode(token));
    S3Call call = client_.call_for("GET", "", query + "list-type=2&prefix=" + uri_encode(operation.key));
    call.accept = [&](const HttpReply& reply) -> StoreResult<void> {
      auto page = parse_object_page(reply.body, operation.key);
      if (!page || (!token.empty() && page->next_token == token))
        return store_failure(kUnavailable, "the listing is malformed");
      operation.output.page = std::move(*page);
      return {};
    };
    return client_.run(call, operation);
  }

  const StoreSettings settings_;
  S3Client client_{settings_};
  S3Uploader uploader_{settings_, client_};
};

}  // namespace

std::unique_ptr<StoreDriver> make_s3_driver(const StoreSettings& settings) {
  return std::make_unique<S3Driver>(settings);
}

}  // namespace pelton::storage
