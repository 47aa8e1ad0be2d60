#include "reactor/http/http_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <thread>
#include <utility>

#include "reactor/http/libcurl.h"
#include "reactor/tls/system_trust.h"

namespace pelton {
namespace {

constexpr long kMaxRedirects = 3;

// Adds the revocation check to libcurl's verification of the server. It waits for the lists.
struct ServerCheck {
  RevocationChecker* checker;
  std::stop_token stop;
  std::chrono::steady_clock::time_point deadline;

  static CURLcode install(CURL* /*transfer*/, void* context, void* self) {
    SSL_CTX_set_cert_verify_callback(static_cast<SSL_CTX*>(context), &verify, self);
    return CURLE_OK;
  }

  static int verify(X509_STORE_CTX* verification, void* self) {
    if (X509_verify_cert(verification) != 1) return 0;
    const auto& check = *static_cast<const ServerCheck*>(self);
    STACK_OF(X509)* chain = X509_STORE_CTX_get0_chain(verification);
    RevocationStatus status = check.checker->check(chain);
    while (status == RevocationStatus::kPending && !check.stop.stop_requested() &&
           std::chrono::steady_clock::now() < check.deadline) {
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
      status = check.checker->check(chain);
    }
    if (status == RevocationStatus::kGood) return 1;
    X509_STORE_CTX_set_error(verification, verification_error(status));
    return 0;
  }

  // The callback gets the context of libcurl's own TLS library, which must be the one that the broker uses.
  bool add_to(const Libcurl& curl, CURL* transfer) {
    return std::string_view(curl.version()).contains(" OpenSSL/3.") &&
           curl.setopt(transfer, CURLOPT_SSL_CTX_FUNCTION, &install) == CURLE_OK &&
           curl.setopt(transfer, CURLOPT_SSL_CTX_DATA, this) == CURLE_OK;
  }
};

class HttpTransfer {
 public:
  HttpTransfer(const HttpRequest& request, const std::stop_token& stop) : request_(request), stop_(stop) {}

  Result<HttpReply, HttpError> run(CURLM* multi) {
    if (!build_headers()) return refusal("a credential contains a control character");
    // Several options are security settings, so none may be ignored.
    if (easy_ == nullptr || !set_tls() || !set_connection() || !set_request())
      return refusal("libcurl rejects a required option; install version 7.87 or later");
    if (request_.revocation != nullptr && !check_.add_to(curl_, easy_.get()))
      return refusal("revocation checks need a libcurl that is built with OpenSSL 3");
    CURLcode code = curl_.run(multi, easy_.get(), stop_, [this] { return may_proceed(); });
    read_head();
    // A server that rejects an upload may close the connection before it has read the body.
    bool rejected = code == CURLE_SEND_ERROR && reply_.status >= 300 && !request_.follows_redirects;
    if (code == CURLE_OK || rejected) return std::move(reply_);
    bool untrusted = code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE;
    return std::unexpected(HttpError{describe(code), untrusted});
  }

 private:
  using Clock = std::chrono::steady_clock;

  static std::unexpected<HttpError> refusal(const char* message) { return std::unexpected(HttpError{message, true}); }

  bool set(CURLoption option, auto value) { return curl_.setopt(easy_.get(), option, value) == CURLE_OK; }

  bool set_blob(CURLoption option, const std::string& text) {
    curl_blob blob{const_cast<char*>(text.data()), text.size(), CURL_BLOB_COPY};
    return set(option, &blob);
  }

  bool build_headers() {
    for (const auto& [name, value] : request_.headers) {
      if (std::ranges::any_of(value, [](unsigned char c) { return c < ' '; })) return false;
      lines_.push_back(fmt::format("{}: {}", name, value));
    }
    // The extra round trip pays off only if a rejection saves a large upload.
    lines_.emplace_back(request_.upload_bytes > (4 << 20) ? "Expect: 100-continue" : "Expect:");
    list_.resize(lines_.size());
    for (size_t i = 0; i < lines_.size(); ++i)
      list_[i] = {lines_[i].data(), i + 1 < lines_.size() ? &list_[i + 1] : nullptr};
    return true;
  }

  bool set_system_trust() {
    char* built_in = nullptr;
    if (curl_.getinfo(easy_.get(), CURLINFO_CAINFO, &built_in) != CURLE_OK) return false;
    const char* bundle = fallback_ca_bundle(built_in);
    return bundle == nullptr || set(CURLOPT_CAINFO, bundle);
  }

  bool set_trust_anchors() {
    const char* none = nullptr;
    if (!request_.trusted_file.empty())
      return set(CURLOPT_CAINFO, request_.trusted_file.c_str()) && set(CURLOPT_CAPATH, none);
    if (request_.trusted_pem.empty()) return set_system_trust();
    return set_blob(CURLOPT_CAINFO_BLOB, request_.trusted_pem) && set(CURLOPT_CAINFO, none) &&
           set(CURLOPT_CAPATH, none);
  }

  bool set_tls() {
    const std::string& identity = request_.identity_pem;
    if (!identity.empty() && !(set_blob(CURLOPT_SSLCERT_BLOB, identity) && set_blob(CURLOPT_SSLKEY_BLOB, identity)))
      return false;
    long verify = request_.verifies_server ? 1 : 0;
    return set_trust_anchors() && set(CURLOPT_SSL_VERIFYPEER, verify) && set(CURLOPT_SSL_VERIFYHOST, 2 * verify) &&
           set(CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2});
  }

  // CURLOPT_QUICK_EXIT keeps the cleanup from waiting for a slow name lookup. CURLOPT_PROXY and CURLOPT_NOPROXY
  // override the proxy variables of the environment, which Apache Kafka also ignores.
  bool set_connection() {
    if (!request_.allows_http2 && !set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1})) return false;
    long buffer = request_.buffer_bytes;
    if (buffer > 0 && !(set(CURLOPT_BUFFERSIZE, buffer) && set(CURLOPT_UPLOAD_BUFFERSIZE, buffer))) return false;
    return set(CURLOPT_PROXY, request_.proxy.c_str()) && set(CURLOPT_NOPROXY, "") &&
           set(CURLOPT_TIMEOUT_MS, static_cast<long>(request_.timeout.count())) && set(CURLOPT_NOSIGNAL, 1L) &&
           set(CURLOPT_QUICK_EXIT, 1L) && set(CURLOPT_ERRORBUFFER, error_.data());
  }

  bool set_protocols() {
    if (!request_.follows_redirects) return set(CURLOPT_PROTOCOLS_STR, "http,https");
    const char* scheme = request_.url.starts_with("https:") ? "https" : "http";
    return set(CURLOPT_PROTOCOLS_STR, scheme) && set(CURLOPT_REDIR_PROTOCOLS_STR, scheme) &&
           set(CURLOPT_FOLLOWLOCATION, 1L) && set(CURLOPT_MAXREDIRS, kMaxRedirects);
  }

  bool set_request() {
    bool done = set_protocols() && set(CURLOPT_URL, request_.url.c_str()) &&
                set(CURLOPT_CUSTOMREQUEST, request_.method.c_str()) && set(CURLOPT_HTTPHEADER, list_.data()) &&
                set(CURLOPT_USERAGENT, "Pelton") && set(CURLOPT_WRITEFUNCTION, &on_body) &&
                set(CURLOPT_WRITEDATA, this);
    if (!done || !request_.method.starts_with('P')) return done;
    if (!request_.upload) return set(CURLOPT_POSTFIELDS, request_.body.c_str());
    return set(CURLOPT_UPLOAD, 1L) && set(CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(request_.upload_bytes)) &&
           set(CURLOPT_READFUNCTION, &on_read) && set(CURLOPT_READDATA, this) && set(CURLOPT_SEEKFUNCTION, &on_seek) &&
           set(CURLOPT_SEEKDATA, this);
  }

  bool may_proceed() {
    if (request_.proceed && !request_.proceed()) return false;
    stalled_ = request_.stall_timeout.count() > 0 && Clock::now() - last_progress_ >= request_.stall_timeout;
    return !stalled_;
  }

  [[nodiscard]] std::string describe(CURLcode code) const {
    if (too_large_) return fmt::format("the response exceeds {} bytes", request_.max_bytes);
    if (stalled_) return fmt::format("no progress for {} ms", request_.stall_timeout.count());
    std::string text = error_[0] == '\0' ? curl_.describe(code) : error_.data();
    // The message can quote the server's certificate.
    std::ranges::replace_if(text, [](char c) { return c < ' ' || c > '~'; }, '?');
    return text;
  }

  void read_head() {
    if (reply_.status != 0) return;
    curl_.getinfo(easy_.get(), CURLINFO_RESPONSE_CODE, &reply_.status);
    for (const std::string& name : request_.reply_headers) {
      curl_header* header = nullptr;
      bool found = curl_.header(easy_.get(), name.c_str(), 0, CURLH_HEADER, -1, &header) == CURLHE_OK;
      reply_.headers[name] = found ? header->value : "";
    }
  }

  bool receive(std::string_view data) {
    read_head();
    if (request_.download && reply_.status / 100 == 2) return request_.download(reply_, as_bytes(data));
    too_large_ = data.size() > request_.max_bytes - reply_.body.size();
    if (!too_large_) reply_.body.append(data);
    return !too_large_;
  }

  static size_t on_body(char* data, size_t /*always_one*/, size_t size, void* transfer) {
    auto& self = *static_cast<HttpTransfer*>(transfer);
    if (!self.receive({data, size})) return CURL_WRITEFUNC_ERROR;
    self.last_progress_ = Clock::now();
    return size;
  }

  static size_t on_read(char* into, size_t /*always_one*/, size_t size, void* transfer) {
    auto& self = *static_cast<HttpTransfer*>(transfer);
    size = std::min(size, self.request_.upload_bytes - self.sent_);
    if (!self.request_.upload(self.sent_, {reinterpret_cast<uint8_t*>(into), size})) return CURL_READFUNC_ABORT;
    self.sent_ += size;
    self.last_progress_ = Clock::now();
    return size;
  }

  // libcurl sends a request again if the server has closed the idle connection.
  static int on_seek(void* transfer, curl_off_t position, int /*always_seek_set*/) {
    static_cast<HttpTransfer*>(transfer)->sent_ = static_cast<uint64_t>(position);
    return CURL_SEEKFUNC_OK;
  }

  const Libcurl& curl_ = *libcurl();
  const HttpRequest& request_;
  const std::stop_token& stop_;
  ServerCheck check_{request_.revocation.get(), stop_, Clock::now() + request_.timeout};
  std::vector<std::string> lines_;  // libcurl does not copy the headers.
  std::vector<curl_slist> list_;
  std::array<char, CURL_ERROR_SIZE> error_{};
  std::unique_ptr<CURL, decltype(Libcurl::easy_cleanup)> easy_{curl_.easy_init(), curl_.easy_cleanup};
  Clock::time_point last_progress_ = Clock::now();
  uint64_t sent_ = 0;
  bool stalled_ = false;
  bool too_large_ = false;
  HttpReply reply_;
};

}  // namespace

Result<void, std::string> load_libcurl() {
  if (!libcurl()) return std::unexpected(libcurl().error());
  return {};
}

HttpClient::~HttpClient() {
  if (multi_ != nullptr) libcurl()->multi_cleanup(multi_);
}

Result<HttpReply, HttpError> HttpClient::send(const HttpRequest& request, const std::stop_token& stop) {
  if (!libcurl()) return std::unexpected(HttpError{libcurl().error(), true});
  if (multi_ == nullptr) multi_ = libcurl()->multi_init();
  HttpTransfer transfer(request, stop);
  auto reply = transfer.run(multi_);
  // A connection with a revocation check points to its transfer, so it cannot be kept.
  if (request.revocation != nullptr) libcurl()->multi_cleanup(std::exchange(multi_, nullptr));
  return reply;
}

Result<std::string, std::string> http_get(HttpRequest request, const std::stop_token& stop) {
  request.follows_redirects = true;
  auto reply = HttpClient().send(request, stop);
  if (!reply) return std::unexpected(reply.error().message);
  if (reply->status != 200)
    return std::unexpected(fmt::format("the server responded with HTTP status {}", reply->status));
  return std::move(reply->body);
}

}  // namespace pelton
