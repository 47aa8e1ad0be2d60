#include "broker/security/tls/renewal_check.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <ctime>
#include <string_view>

#include "broker/security/tls/advertised_name.h"
#include "client/config/tls_config.h"
#include "reactor/base/printable.h"
#include "reactor/tls/certificate_info.h"

namespace pelton::broker {
namespace {

constexpr std::string_view kProvidedChain = "ssl.keystore.certificate.chain";

X509* own_certificate(const TlsContext* context) {
  return context != nullptr ? SSL_CTX_get0_certificate(context->get()) : nullptr;
}

bool certifies_host(X509* certificate, const std::string& host) {
  return X509_check_ip_asc(certificate, host.c_str(), 0) == 1 ||
         X509_check_host(certificate, host.data(), host.size(), 0, nullptr) == 1;
}

// Dates are ignored, because they have their own rules.
bool trusts_own_certificate(const TlsContext& context) {
  STACK_OF(X509)* chain = nullptr;
  SSL_CTX_get0_chain_certs(context.get(), static_cast<void*>(&chain));
  const std::unique_ptr<X509_STORE_CTX, FreeWith<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
  X509_STORE* anchors = SSL_CTX_get_cert_store(context.get());
  if (!check || X509_STORE_CTX_init(check.get(), anchors, own_certificate(&context), chain) != 1) return false;
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
  const bool trusted = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  return trusted;
}

// The general truststore says nothing about a listener's own certificate, and the other way round.
bool has_matching_truststore(const SslTexts& texts) {
  const auto matches = [&](std::string_view key) {
    return texts.given(key) && (texts.at(key).name == key) == (texts.at(kProvidedChain).name == kProvidedChain);
  };
  return matches("ssl.truststore.location") || matches("ssl.truststore.certificates");
}

}  // namespace

std::optional<int64_t> renewal_deferred_until(const TlsContext* now, const TlsContext* next) {
  const X509* before = own_certificate(now);
  const X509* after = own_certificate(next);
  const int64_t now_s = std::time(nullptr);
  if (before == nullptr || after == nullptr || validity_problem(before, now_s) || not_before_s(after) <= now_s)
    return std::nullopt;
  return not_before_s(after);
}

std::shared_ptr<const TlsContext> context_for_renewal_check(const SslTexts& texts) {
  if (!texts.at(kProvidedChain).reader) return nullptr;
  client::Properties stores;
  for (const char* key :
       {"ssl.keystore.certificate.chain", "ssl.keystore.key", "ssl.keystore.password", "ssl.key.password",
        "ssl.truststore.certificates", "ssl.truststore.location", "ssl.truststore.password"}) {
    if (texts.given(key)) stores.set(key, texts.value(key));
  }
  client::detail::PropertyReader reader(stores);
  return client::detail::read_tls_config(reader, true);
}

Result<void, std::string> check_renewal(const TlsContext* now, const TlsContext* next, const SslTexts& texts,
                                        const BrokerConfig& config) {
  X509* before = own_certificate(now);
  X509* after = own_certificate(next);
  const SslText& setting = texts.at(kProvidedChain);
  if (!setting.reader || before == nullptr || after == nullptr) return {};
  // A change of the truststore alone always applies, because it may withdraw the trust in a CA.
  if (X509_cmp(before, after) == 0 || not_after_s(before) <= std::time(nullptr)) return {};
  const auto refusal = [&](std::string_view why) {
    return std::unexpected(fmt::format(
        "the new certificate of {} {}; correct the files, or restart the broker to use them", setting.name, why));
  };
  if (has_matching_truststore(texts) && trusts_own_certificate(*now) && !trusts_own_certificate(*next))
    return refusal("has no chain to a CA in the truststore");
  for (const ListenerConfig& listener : config.listeners) {
    std::string host = listener.advertised_host;
    if (host.empty()) host = advertised_name(config, listener, before);
    if (host.empty()) host = listener.bind.host;
    if (!listener.tls || host.empty() || !certifies_host(before, host) || certifies_host(after, host)) continue;
    if (SslTexts(config.layers, listener.name).at(kProvidedChain).name == setting.name)
      return refusal("does not name the advertised host " + printable(host));
  }
  return {};
}

}  // namespace pelton::broker
