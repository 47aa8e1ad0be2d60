#include "reactor/http/http_get.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <memory>
#include <string_view>
#include <thread>
#include <utility>

#include "reactor/http/libcurl.h"

namespace pelton {
namespace {

constexpr long kMaxRedirects = 3;

struct Download {
  size_t max_bytes = 0;
  std::string body;
  bool too_large = false;
  std::array<char, CURL_ERROR_SIZE> error{};

  static size_t append(char* data, size_t /*always_one*/, size_t size, void* self) {
    auto& download = *static_cast<Download*>(self);
    download.too_large = size > download.max_bytes - download.body.size();
    if (download.too_large) return 0;
    download.body.append(data, size);
    return size;
  }

  // The message can quote the server's certificate.
  [[nodiscard]] std::string printable_error() const {
    std::string text = error.data();
    std::ranges::replace_if(text, [](char c) { return c < ' ' || c > '~'; }, '?');
    return text;
  }
};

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

// libcurl does not copy the headers, so this object must outlive the transfer.
struct FormPost {
  std::string authorization;
  std::string accept = "Accept: application/json";
  curl_slist last{accept.data(), nullptr};
  curl_slist first{authorization.data(), &last};

  bool add_to(const Libcurl& curl, CURL* transfer, const std::string& form) {
    return curl.setopt(transfer, CURLOPT_FOLLOWLOCATION, 0L) == CURLE_OK &&
           curl.setopt(transfer, CURLOPT_HTTPHEADER, &first) == CURLE_OK &&
           curl.setopt(transfer, CURLOPT_POSTFIELDS, form.c_str()) == CURLE_OK;
  }
};

// Fails if libcurl rejects any option, because several of them are security settings.
bool configure_transfer(const Libcurl& curl, CURL* transfer, const HttpRequest& request, Download& download) {
  auto set = [&](CURLoption option, auto value) { return curl.setopt(transfer, option, value) == CURLE_OK; };
  const char* scheme = request.url.starts_with("https:") ? "https" : "http";
  if (!request.trusted_pem.empty()) {
    curl_blob anchors{const_cast<char*>(request.trusted_pem.data()), request.trusted_pem.size(), CURL_BLOB_COPY};
    const char* none = nullptr;
    if (!set(CURLOPT_CAINFO_BLOB, &anchors) || !set(CURLOPT_CAINFO, none) || !set(CURLOPT_CAPATH, none)) return false;
  }
  if (!request.identity_pem.empty()) {
    curl_blob identity{const_cast<char*>(request.identity_pem.data()), request.identity_pem.size(), CURL_BLOB_COPY};
    if (!set(CURLOPT_SSLCERT_BLOB, &identity) || !set(CURLOPT_SSLKEY_BLOB, &identity)) return false;
  }
  // CURLOPT_QUICK_EXIT keeps the cleanup from waiting for a slow name lookup. CURLOPT_PROXY and CURLOPT_NOPROXY
  // override the proxy variables of the environment, which Apache Kafka also ignores.
  return set(CURLOPT_URL, request.url.c_str()) && set(CURLOPT_PROTOCOLS_STR, scheme) &&
         set(CURLOPT_REDIR_PROTOCOLS_STR, scheme) && set(CURLOPT_FOLLOWLOCATION, 1L) &&
         set(CURLOPT_MAXREDIRS, kMaxRedirects) && set(CURLOPT_SSL_VERIFYPEER, 1L) && set(CURLOPT_SSL_VERIFYHOST, 2L) &&
         set(CURLOPT_SSLVERSION, long{CURL_SSLVERSION_TLSv1_2}) && set(CURLOPT_PROXY, request.proxy.c_str()) &&
         set(CURLOPT_NOPROXY, "") && set(CURLOPT_TIMEOUT_MS, static_cast<long>(request.timeout.count())) &&
         set(CURLOPT_NOSIGNAL, 1L) && set(CURLOPT_QUICK_EXIT, 1L) && set(CURLOPT_USERAGENT, "Pelton") &&
         set(CURLOPT_ERRORBUFFER, download.error.data()) && set(CURLOPT_WRITEFUNCTION, &Download::append) &&
         set(CURLOPT_WRITEDATA, &download);
}

}  // namespace

Result<void, std::string> load_libcurl() {
  if (!libcurl()) return std::unexpected(libcurl().error());
  return {};
}

Result<HttpReply, std::string> http_exchange(const HttpRequest& request, const std::stop_token& stop) {
  if (!libcurl()) return std::unexpected(libcurl().error());
  const Libcurl& curl = *libcurl();
  Download download{.max_bytes = request.max_bytes, .body = {}};
  ServerCheck check{request.revocation.get(), stop, std::chrono::steady_clock::now() + request.timeout};
  FormPost post{"Authorization: " + request.authorization};
  std::unique_ptr<CURL, decltype(curl.easy_cleanup)> transfer(curl.easy_init(), curl.easy_cleanup);
  if (transfer == nullptr || !configure_transfer(curl, transfer.get(), request, download) ||
      (!request.form.empty() && !post.add_to(curl, transfer.get(), request.form)))
    return std::unexpected("libcurl rejects a required option; install version 7.87 or later");
  if (request.revocation != nullptr && !check.add_to(curl, transfer.get()))
    return std::unexpected("revocation checks need a libcurl that is built with OpenSSL 3");
  std::unique_ptr<CURLM, decltype(curl.multi_cleanup)> multi(curl.multi_init(), curl.multi_cleanup);
  CURLcode code = curl.run(multi.get(), transfer.get(), stop, [] { return true; });
  if (download.too_large) return std::unexpected(fmt::format("the response exceeds {} bytes", request.max_bytes));
  if (code != CURLE_OK)
    return std::unexpected(download.error[0] == '\0' ? curl.describe(code) : download.printable_error());
  long status = 0;
  curl.getinfo(transfer.get(), CURLINFO_RESPONSE_CODE, &status);
  return HttpReply{status, std::move(download.body)};
}

Result<std::string, std::string> http_get(const HttpRequest& request, const std::stop_token& stop) {
  auto reply = http_exchange(request, stop);
  if (!reply) return std::unexpected(reply.error());
  if (reply->status != 200)
    return std::unexpected(fmt::format("the server responded with HTTP status {}", reply->status));
  return std::move(reply->body);
}

}  // namespace pelton
