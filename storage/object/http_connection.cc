#include "storage/object/http_connection.h"

#include <chrono>
#include <cstddef>
#include <utility>

#include "storage/object/s3_responses.h"

namespace pelton::storage {
namespace {

constexpr size_t kMaxDocumentBytes = 8 << 20;  // A page of 1,000 keys of 1,024 escaped bytes fits.

HttpRequest http_request_for(const StoreSettings& settings, const HttpCall& call) {
  HttpRequest request;
  request.url = call.url;
  if (call.uses_proxy) request.proxy = settings.proxy;
  request.max_bytes = kMaxDocumentBytes;
  request.stall_timeout = std::chrono::milliseconds(settings.stall_timeout_ms);
  request.trusted_file = settings.ca_file;
  request.verifies_server = settings.verify_certificate;
  request.allows_http2 = false;
  request.buffer_bytes = kStoreBufferBytes;
  request.method = call.method;
  request.headers = call.headers;
  request.body = call.form;
  request.reply_headers = {"content-range", "x-amz-bucket-region", "etag", "content-length", "transfer-encoding"};
  return request;
}

void copy_head(const pelton::HttpReply& from, HttpReply& to) {
  to.status = from.status;
  to.content_range = from.headers.at("content-range");
  to.bucket_region = from.headers.at("x-amz-bucket-region");
  to.etag = from.headers.at("etag");
  to.delimited = !from.headers.at("content-length").empty() || !from.headers.at("transfer-encoding").empty();
}

}  // namespace

StoreResult<HttpReply> HttpConnection::send(const HttpCall& call, StoreOperation& operation) {
  using enum StoreError::Kind;
  HttpReply reply;
  StoreResult<void> streamed;
  HttpRequest request = http_request_for(settings_, call);
  request.proceed = [&] { return operation.heartbeat().has_value(); };
  if (call.source) {
    request.upload_bytes = call.source->length;
    request.upload = [&](uint64_t position, MutableBytes into) {
      streamed = operation.read_source(call.source->position + position, into);
      return streamed.has_value();
    };
  }
  if (call.receive) {
    request.download = [&](const pelton::HttpReply& head, Bytes data) {
      if (reply.received == 0) copy_head(head, reply);
      streamed = call.receive(reply, data);
      reply.received += data.size();
      return streamed.has_value();
    };
  }

  auto response = client_.send(request, operation.finished.get_token());
  if (!streamed) return std::unexpected(streamed.error());
  if (!response) {
    return store_failure(response.error().permanent ? kRefused : kUnavailable,
                         hide_secrets(response.error().message, settings_.proxy_secrets) +
                             (request.proxy.empty() ? "" : " (through pelton.remote.proxy.url)"));
  }
  copy_head(*response, reply);
  reply.body = std::move(response->body);
  reply.received += reply.body.size();
  return reply;
}

}  // namespace pelton::storage
