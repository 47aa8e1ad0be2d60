#include "storage/object/http_connection.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <memory>
#include <utility>
#include <vector>

#include "reactor/http/libcurl.h"

namespace pelton::storage {
namespace {

class HttpTransfer {
 public:
  HttpTransfer(const StoreSettings& settings, const HttpCall& call, StoreOperation& operation)
      : settings_(settings), call_(call), operation_(operation) {}

  StoreResult<HttpReply> run(CURLM* multi) {
    using enum StoreError::Kind;
    if (!build_headers()) return store_failure(kRefused, "a credential contains a control character");
    if (easy_ == nullptr || !set_connection() || !set_request())
      return store_failure(kRefused, "libcurl rejects a required option; install version 7.87 or later");
    CURLcode code = curl_.run(multi, easy_.get(), operation_.finished.get_token(), [this] {
      return operation_.heartbeat() &&
             StoreClock::now() - last_progress_ < std::chrono::milliseconds(settings_.stall_timeout_ms);
    });
    if (!outcome_) return std::unexpected(outcome_.error());
    read_head();
    // A server that rejects an upload may close the connection before it has read the body.
    if (code == CURLE_OK || (code == CURLE_SEND_ERROR && reply_.status >= 300)) return std::move(reply_);
    if (code == CURLE_ABORTED_BY_CALLBACK)
      return store_failure(kUnavailable, fmt::format("no progress for {} ms", settings_.stall_timeout_ms));
    bool untrusted = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    return store_failure(untrusted ? kRefused : kUnavailable, error_[0] != '\0' ? error_.data() : curl_.describe(code));
  }

 private:
  static constexpr size_t kMaxDocumentBytes = 8 << 20;  // A page of 1,000 keys of 1,024 escaped bytes fits.

  bool set(CURLoption option, auto value) { return curl_.setopt(easy_.get(), option, value) == CURLE_OK; }

  bool build_headers() {
    for (const auto& [name, value] : call_.headers) {
      if (std::ranges::any_of(value, [](unsigned char c) { return c < ' '; })) return false;
      lines_.push_back(fmt::format("{}: {}", name, value));
    }
    // The extra round trip pays off only if a rejection saves a large upload.
    bool large = call_.sends_source && operation_.range.length > (4 << 20);
    lines_.emplace_back(large ? "Expect: 100-continue" : "Expect:");
    list_.resize(lines_.size());
    for (size_t i = 0; i < lines_.size(); ++i)
      list_[i] = {lines_[i].data(), i + 1 < lines_.size() ? &list_[i + 1] : nullptr};
    return true;
  }

  // CURLOPT_QUICK_EXIT keeps the cleanup from waiting for a slow name lookup.
  bool set_connection() {
    const char* none = nullptr;
    if (!settings_.ca_file.empty() && !(set(CURLOPT_CAINFO, settings_.ca_file.c_str()) && set(CURLOPT_CAPATH, none)))
      return false;
    long verify = settings_.verify_certificate ? 1 : 0;
    return set(CURLOPT_PROTOCOLS_STR, "http,https") && set(CURLOPT_PROXY, "") && set(CURLOPT_SSL_VERIFYPEER, verify) &&
           set(CURLOPT_SSL_VERIFYHOST, 2 * verify) && set(CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2}) &&
           set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1}) && set(CURLOPT_NOSIGNAL, 1L) &&
           set(CURLOPT_QUICK_EXIT, 1L) && set(CURLOPT_BUFFERSIZE, long{kStoreBufferBytes}) &&
           set(CURLOPT_UPLOAD_BUFFERSIZE, long{kStoreBufferBytes}) && set(CURLOPT_ERRORBUFFER, error_.data());
  }

  bool set_request() {
    bool done = set(CURLOPT_URL, call_.url.c_str()) && set(CURLOPT_CUSTOMREQUEST, call_.method.c_str()) &&
                set(CURLOPT_HTTPHEADER, list_.data()) && set(CURLOPT_USERAGENT, "Pelton") &&
                set(CURLOPT_WRITEFUNCTION, &on_body) && set(CURLOPT_WRITEDATA, this);
    if (!done || !call_.method.starts_with('P')) return done;
    if (!call_.sends_source) return set(CURLOPT_POSTFIELDS, call_.form.c_str());
    return set(CURLOPT_UPLOAD, 1L) && set(CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(operation_.range.length)) &&
           set(CURLOPT_READFUNCTION, &on_read) && set(CURLOPT_READDATA, this) && set(CURLOPT_SEEKFUNCTION, &on_seek) &&
           set(CURLOPT_SEEKDATA, this);
  }

  std::string header(const char* name) {
    curl_header* found = nullptr;
    return curl_.header(easy_.get(), name, 0, CURLH_HEADER, -1, &found) == CURLHE_OK ? found->value : "";
  }

  void read_head() {
    if (reply_.status != 0) return;
    curl_.getinfo(easy_.get(), CURLINFO_RESPONSE_CODE, &reply_.status);
    reply_.content_range = header("content-range");
    reply_.bucket_region = header("x-amz-bucket-region");
    reply_.has_etag = !header("etag").empty();
    reply_.delimited = !header("content-length").empty() || !header("transfer-encoding").empty();
  }

  static size_t on_body(char* data, size_t /*always_one*/, size_t size, void* transfer) {
    auto& self = *static_cast<HttpTransfer*>(transfer);
    self.read_head();
    if (self.reply_.succeeded() && self.call_.receive) {
      self.outcome_ = self.call_.receive(self.reply_, as_bytes({data, size}));
    } else if (self.reply_.body.append(data, size).size() > kMaxDocumentBytes) {
      self.outcome_ = store_failure(StoreError::Kind::kUnavailable, "the response is too large");
    }
    self.reply_.received += size;
    self.last_progress_ = StoreClock::now();
    return self.outcome_ ? size : CURL_WRITEFUNC_ERROR;
  }

  static size_t on_read(char* into, size_t /*always_one*/, size_t size, void* transfer) {
    auto& self = *static_cast<HttpTransfer*>(transfer);
    size = std::min(size, self.operation_.range.length - self.sent_);
    self.outcome_ = self.operation_.read_source(self.sent_, {reinterpret_cast<uint8_t*>(into), size});
    self.sent_ += size;
    self.last_progress_ = StoreClock::now();
    return self.outcome_ ? size : CURL_READFUNC_ABORT;
  }

  // libcurl sends a request again if the server has closed the idle connection.
  static int on_seek(void* transfer, curl_off_t position, int /*always_seek_set*/) {
    static_cast<HttpTransfer*>(transfer)->sent_ = static_cast<uint64_t>(position);
    return CURL_SEEKFUNC_OK;
  }

  const Libcurl& curl_ = *libcurl();
  const StoreSettings& settings_;
  const HttpCall& call_;
  StoreOperation& operation_;
  std::vector<std::string> lines_;
  std::vector<curl_slist> list_;
  std::array<char, CURL_ERROR_SIZE> error_{};
  std::unique_ptr<CURL, decltype(Libcurl::easy_cleanup)> easy_{curl_.easy_init(), curl_.easy_cleanup};
  StoreClock::time_point last_progress_ = StoreClock::now();
  uint64_t sent_ = 0;
  StoreResult<void> outcome_;
  HttpReply reply_;
};

}  // namespace

HttpConnection::HttpConnection(const StoreSettings& settings) : settings_(settings), multi_(libcurl()->multi_init()) {}

HttpConnection::~HttpConnection() { libcurl()->multi_cleanup(multi_); }

StoreResult<HttpReply> HttpConnection::send(const HttpCall& call, StoreOperation& operation) {
  return HttpTransfer(settings_, call, operation).run(multi_);
}

}  // namespace pelton::storage
