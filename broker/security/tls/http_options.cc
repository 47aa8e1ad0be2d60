#include "broker/security/tls/http_options.h"

#include <fmt/format.h>
#include <openssl/pem.h>

#include <algorithm>
#include <memory>
#include <ranges>
#include <utility>

#include "broker/core/common/ascii.h"
#include "broker/core/config/java_properties.h"
#include "broker/core/config/url_text.h"
#include "client/config/tls_config.h"
#include "reactor/tls/key_store.h"
#include "reactor/tls/store_file.h"
#include "reactor/tls/tls_context.h"

namespace pelton::broker {
namespace {

using PemBuffer = std::unique_ptr<BIO, FreeWith<BIO_free>>;

std::string text_in(const PemBuffer& buffer) {
  char* data = nullptr;
  long size = BIO_get_mem_data(buffer.get(), &data);
  return size > 0 ? std::string(data, static_cast<size_t>(size)) : "";
}

// A pattern can have a wildcard at its start and at its end.
bool matches_host(std::string_view pattern, std::string_view host) {
  bool any_start = pattern.starts_with('*');
  if (any_start) pattern.remove_prefix(1);
  bool any_end = pattern.ends_with('*');
  if (any_end) pattern.remove_suffix(1);
  if (any_start) return any_end ? host.contains(pattern) : host.ends_with(pattern);
  return any_end ? host.starts_with(pattern) : host == pattern;
}

// Loopback addresses bypass the proxy too, unless the property is set to an empty text.
bool bypasses_proxy(std::string_view host, const ConfigTexts& properties) {
  auto given = properties.find("http.nonProxyHosts");
  if (given != properties.end() && given->second.empty()) return false;
  std::string patterns = java::property(properties, "http.nonProxyHosts") + "|localhost|127.*|[::1]|0.0.0.0|[::0]";
  patterns = ascii_lowercase(patterns);
  return std::ranges::any_of(std::views::split(patterns, '|'), [&](auto pattern) {
    return matches_host(std::string_view(pattern.begin(), pattern.end()), host);
  });
}

Result<std::string, std::string> read_trusted_pem(const ConfigTexts& options, const ConfigTexts& properties) {
  std::string path = java::property(options, "ssl.truststore.location");
  std::string password = java::property(options, "ssl.truststore.password");
  std::string inline_pem = java::property(options, "ssl.truststore.certificates");
  if (path.empty() && inline_pem.empty()) {
    path = java::property(properties, java::kTrustStore);
    password = java::property(properties, java::kTrustStorePassword);
    if (path.empty()) return std::string();
  }
  auto unusable = [&](std::string_view why) {
    return std::unexpected(
        fmt::format("the truststore {} is unusable: {}", path.empty() ? "in the JAAS options" : path, why));
  };
  StoreFile file = path.empty() ? StoreFile{inline_pem, {}} : read_store_file(path);
  if (!file.error.empty()) return unusable(file.error);
  auto store = read_key_store(file.bytes, {.store = password, .key = {}}, path, StoreUse::kTruststore);
  if (!store) return unusable(store.error().why);
  PemBuffer pem(BIO_new(BIO_s_mem()));
  for (const StoredCertificate& entry : store->certificates)
    if (entry.trusted && PEM_write_bio_X509(pem.get(), entry.certificate.get()) != 1)
      return unusable("a certificate cannot be encoded");
  std::string text = text_in(pem);
  if (text.empty()) return unusable("it holds no trusted certificate");
  return text;
}

Result<std::string, std::string> read_identity_pem(const ConfigTexts& options) {
  client::Properties keystore;
  for (const char* key : {"ssl.keystore.location", "ssl.keystore.password", "ssl.key.password", "ssl.keystore.key",
                          "ssl.keystore.certificate.chain"}) {
    if (options.contains(key)) keystore.set(key, java::property(options, key));
  }
  if (!options.contains("ssl.keystore.location") && !options.contains("ssl.keystore.key")) return std::string();
  client::detail::PropertyReader reader(keystore);
  auto context = client::detail::read_tls_config(reader, true);
  if (client::Error error = reader.finish()) return std::unexpected(std::string(error.message()));
  X509* certificate = SSL_CTX_get0_certificate(context->get());
  if (certificate == nullptr) return std::string();
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context->get(), static_cast<void*>(&chain));
  PemBuffer pem(BIO_new(BIO_s_mem()));
  bool encoded = PEM_write_bio_X509(pem.get(), certificate) == 1;
  for (int i = 0; i < sk_X509_num(chain); ++i) encoded &= PEM_write_bio_X509(pem.get(), sk_X509_value(chain, i)) == 1;
  EVP_PKEY* key = SSL_CTX_get0_privatekey(context->get());
  encoded &= PEM_write_bio_PrivateKey(pem.get(), key, nullptr, nullptr, 0, nullptr, nullptr) == 1;
  if (!encoded) return std::unexpected("the keystore cannot be encoded");
  return text_in(pem);
}

}  // namespace

std::string proxy_for(std::string_view url, const ConfigTexts& java_properties) {
  if (bypasses_proxy(url_host(url), java_properties)) return {};
  auto first_of = [&](const std::string& name, std::string_view fallback) {
    std::string value = java::property(java_properties, name);
    return value.empty() ? std::string(fallback) : value;
  };
  auto proxy = [](std::string_view scheme, const std::string& host, const std::string& port) {
    bool needs_brackets = host.contains(':') && !host.starts_with('[');
    return fmt::format("{}://{}:{}", scheme, needs_brackets ? "[" + host + "]" : host, port);
  };
  const std::string scheme = url_scheme(url);
  if (std::string host = first_of(scheme + ".proxyHost", first_of("proxyHost", "")); !host.empty())
    return proxy("http", host,
                 first_of(scheme + ".proxyPort", first_of("proxyPort", scheme == "https" ? "443" : "80")));
  std::string socks_host = first_of("socksProxyHost", "");
  return socks_host.empty() ? "" : proxy("socks5h", socks_host, first_of("socksProxyPort", "1080"));
}

Result<HttpRequest, std::string> make_http_request(std::string_view url, const ConfigTexts& ssl_options,
                                                   const ConfigTexts& java_properties) {
  const std::string scheme = url_scheme(url);
  if (url_host(url).empty()) return std::unexpected("the URL has no host");
  if (std::ranges::any_of(url, [](unsigned char byte) { return byte <= ' '; }))
    return std::unexpected("the URL must not contain white space");
  // Java does not send the user information of a URL.
  std::string_view rest = url.substr(scheme.size() + 3);
  rest.remove_prefix(rest.substr(0, rest.find_first_of("/?#")).rfind('@') + 1);
  HttpRequest request{.url = fmt::format("{}://{}", scheme, rest), .proxy = proxy_for(url, java_properties)};
  if (scheme != "https") return request;
  auto trusted = read_trusted_pem(ssl_options, java_properties);
  if (!trusted) return std::unexpected(std::move(trusted.error()));
  auto identity = read_identity_pem(ssl_options);
  if (!identity) return std::unexpected(std::move(identity.error()));
  request.trusted_pem = std::move(*trusted);
  request.identity_pem = std::move(*identity);
  return request;
}

}  // namespace pelton::broker
