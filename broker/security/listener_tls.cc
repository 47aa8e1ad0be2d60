#include "broker/security/listener_tls.h"

#include <algorithm>
#include <ctime>

#include <fmt/chrono.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/x509v3.h>

#include "broker/security/cipher_suites.h"
#include "broker/security/key_store.h"
#include "broker/security/subject_name.h"

namespace pelton::broker {
namespace {

constexpr std::string_view kKeystore = "ssl.keystore.location";
constexpr std::string_view kKeystorePassword = "ssl.keystore.password";
constexpr std::string_view kSslKeyPassword = "ssl.key.password";
constexpr std::string_view kInlineKey = "ssl.keystore.key";
constexpr std::string_view kInlineChain = "ssl.keystore.certificate.chain";
constexpr std::string_view kTruststore = "ssl.truststore.location";
constexpr std::string_view kTruststorePassword = "ssl.truststore.password";
constexpr std::string_view kInlineTrusted = "ssl.truststore.certificates";
constexpr std::string_view kClientAuth = "ssl.client.auth";

class Loader {
 public:
  Loader(const SslTexts& texts, const StoreFiles& files) : texts_(texts), files_(files) {}

  Result<TlsSettings, TlsFault> load() {
    if (!take_versions() || !take_keystore() || !take_truststore() || !take_client_auth())
      return std::unexpected(std::move(fault_));
    settings_.kernel_offload = texts_.value("pelton.tls.kernel.offload") != "off";
    return std::move(settings_);
  }

 private:
  bool fail(std::string_view key, std::string_view why) {
    fault_ = {texts_.at(key).name, texts_.complaint(key, why)};
    return false;
  }

  bool fail_double(std::string_view key, std::string_view other) {
    return fail(key, fmt::format("{} is also set; remove one of the two", texts_.at(other).name));
  }

  bool take_versions() {
    auto versions = tls_versions(texts_);
    if (!versions) {
      fault_ = versions.error();
      return false;
    }
    settings_.min_version = versions->min;
    settings_.max_version = versions->max;
    settings_.ciphers = std::move(versions->ciphers);
    settings_.ciphersuites = std::move(versions->ciphersuites);
    return true;
  }

  // --- the keystore ---
  bool take_keystore() {
    bool inline_key = texts_.given(kInlineKey), inline_chain = texts_.given(kInlineChain);
    if (texts_.given(kKeystore)) {
      if (inline_key || inline_chain) return fail_double(inline_key ? kInlineKey : kInlineChain, kKeystore);
      return take_key_from(files_.keystore.bytes, files_.keystore.error, kKeystore);
    }
    if (inline_key != inline_chain)
      return fail(inline_key ? kInlineChain : kInlineKey,
                  "the private key and its certificate chain must be set together");
    if (inline_key) return take_key_from(texts_.value(kInlineKey) + "\n" + texts_.value(kInlineChain), {}, kInlineKey);
    return fail(kKeystore,
                "a TLS listener needs a private key and its certificate; specify a PEM or PKCS12 file with both");
  }

  bool take_key_from(const std::string& bytes, const std::string& error, std::string_view key) {
    if (!error.empty()) return fail(key, error);
    // Apache Kafka has no store password for PEM, other brokers' users do: it opens the key then.
    const std::string& key_password =
        texts_.value(texts_.given(kSslKeyPassword) ? kSslKeyPassword : kKeystorePassword);
    auto store = read_key_store(bytes, {texts_.value(kKeystorePassword), key_password}, texts_.value(kKeystore));
    if (!store) return blame(store.error(), key, kKeystorePassword);
    if (store->key == nullptr) return fail(key, "contains no private key");
    if (store->certificates.empty()) return fail(key, "contains a private key but no certificate");
    settings_.key = std::move(store->key);
    return order_chain(std::move(store->certificates), key);
  }

  bool blame(const StoreFault& fault, std::string_view store, std::string_view store_password) {
    switch (fault.blame) {
      case StoreFault::Blame::kStorePassword: return fail(store_password, fault.why);
      case StoreFault::Blame::kKeyPassword: return fail(kSslKeyPassword, fault.why);
      case StoreFault::Blame::kStore: break;
    }
    return fail(store, fault.why);
  }

  // The listener's own certificate is the one that the key fits; each that follows signed the one before it.
  bool order_chain(std::vector<Certificate> certificates, std::string_view key) {
    auto own = std::ranges::find_if(certificates, [&](const Certificate& each) {
      return X509_check_private_key(each.get(), settings_.key.get()) == 1;
    });
    if (own == certificates.end())
      return fail(key,
                  "the private key does not match any of the certificates; use the certificate issued for this key");
    settings_.certificate = std::move(*own);
    certificates.erase(own);
    const X509* last = settings_.certificate.get();
    while (true) {
      auto issuer = std::ranges::find_if(certificates, [&](const Certificate& each) {
        return X509_check_issued(each.get(), const_cast<X509*>(last)) == X509_V_OK;
      });
      if (issuer == certificates.end()) return true;
      last = issuer->get();
      settings_.chain.push_back(std::move(*issuer));
      certificates.erase(issuer);
    }
  }

  // --- the truststore ---
  bool take_truststore() {
    bool from_file = texts_.given(kTruststore);
    if (from_file && texts_.given(kInlineTrusted)) return fail_double(kInlineTrusted, kTruststore);
    if (!from_file && !texts_.given(kInlineTrusted)) return true;
    std::string_view key = from_file ? kTruststore : kInlineTrusted;
    if (from_file && !files_.truststore.error.empty()) return fail(key, files_.truststore.error);
    auto store = read_key_store(from_file ? files_.truststore.bytes : texts_.value(kInlineTrusted),
                                {texts_.value(kTruststorePassword), {}}, texts_.value(kTruststore));
    if (!store) return blame(store.error(), key, kTruststorePassword);
    if (store->certificates.empty()) return fail(key, "contains no certificate");
    settings_.trusted = std::move(store->certificates);
    return true;
  }

  bool take_client_auth() {
    const std::string& wanted = texts_.value(kClientAuth);
    if (wanted == "required") settings_.client_auth = TlsClientAuth::kRequired;
    if (wanted == "requested") settings_.client_auth = TlsClientAuth::kRequested;
    if (settings_.client_auth == TlsClientAuth::kNone || !settings_.trusted.empty()) return true;
    return fail(kClientAuth, "set ssl.truststore.location to the CA certificates that sign the client certificates");
  }

  const SslTexts& texts_;
  const StoreFiles& files_;
  TlsSettings settings_;
  TlsFault fault_;
};

int64_t seconds_of(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? timegm(&parts) : 0;
}

std::string date_of(int64_t seconds) {
  return fmt::format("{:%Y-%m-%d %H:%M} UTC", fmt::gmtime(static_cast<std::time_t>(seconds)));
}

using Names = std::vector<std::string>;

Names alternative_names_of(const X509* certificate) {
  using GeneralNames = std::unique_ptr<GENERAL_NAMES, FreeWith<GENERAL_NAMES_free>>;
  GeneralNames all(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  Names names;
  for (int i = 0; i < sk_GENERAL_NAME_num(all.get()); ++i) {
    std::unique_ptr<BIO, FreeWith<BIO_free_all>> text(BIO_new(BIO_s_mem()));
    GENERAL_NAME_print(text.get(), sk_GENERAL_NAME_value(all.get(), i));
    char* data = nullptr;
    long size = BIO_get_mem_data(text.get(), &data);
    names.emplace_back(data, static_cast<size_t>(size));
  }
  std::ranges::sort(names);
  return names;
}

std::unexpected<TlsFault> refuse(const SslTexts& texts, std::string_view what, std::string_view before,
                                 std::string_view after, std::string_view key) {
  std::string_view store = texts.given(kKeystore) ? kKeystore : kInlineChain;
  std::string why = fmt::format("the certificate's {} changes from \"{}\" to \"{}\", which needs {}=true or a restart",
                                what, before, after, key);
  return std::unexpected(TlsFault{texts.at(store).name, texts.complaint(store, why)});
}

}  // namespace

int64_t ListenerTls::expires_s() const { return seconds_of(X509_get0_notAfter(context->certificate())); }

Result<ListenerTls, TlsFault> load_listener_tls(const SslTexts& texts, const StoreFiles& files) {
  constexpr std::string_view kRules = "ssl.principal.mapping.rules";
  auto principals = PrincipalMapping::parse(texts.value(kRules));
  if (!principals)
    return std::unexpected(TlsFault{texts.at(kRules).name, texts.complaint(kRules, principals.error())});
  auto settings = Loader(texts, files).load();
  if (!settings) return std::unexpected(settings.error());
  auto context = TlsContext::make(std::move(*settings));
  if (!context) {
    std::string_view key = texts.given(kKeystore) ? kKeystore : kInlineKey;
    return std::unexpected(TlsFault{texts.at(key).name, texts.complaint(key, context.error())});
  }
  return ListenerTls{std::move(*context), std::make_shared<const PrincipalMapping>(std::move(*principals)), texts,
                     files.digest};
}

std::optional<std::string> validity_warning(const ListenerTls& tls, std::string_view listener, int64_t now_s) {
  int64_t ends = tls.expires_s();
  int64_t begins = seconds_of(X509_get0_notBefore(tls.context->certificate()));
  if (now_s >= ends)
    return fmt::format("The certificate of listener {} expired on {}: clients will reject it", listener, date_of(ends));
  if (now_s < begins)
    return fmt::format("The certificate of listener {} is not valid before {}: clients will reject it", listener,
                       date_of(begins));
  return std::nullopt;
}

std::string description_of(const ListenerTls& tls) {
  return fmt::format("{}, valid until {}", subject_name(tls.context->certificate()), date_of(tls.expires_s()));
}

Result<void, TlsFault> check_replacement(const ListenerTls& now, const ListenerTls& next) {
  const X509 *old_one = now.context->certificate(), *new_one = next.context->certificate();
  if (!next.texts.flag("ssl.allow.dn.changes") &&
      X509_NAME_cmp(X509_get_subject_name(old_one), X509_get_subject_name(new_one)) != 0)
    return refuse(next.texts, "subject", subject_name(old_one), subject_name(new_one), "ssl.allow.dn.changes");
  Names before = alternative_names_of(old_one), after = alternative_names_of(new_one);
  if (!next.texts.flag("ssl.allow.san.changes") && !std::ranges::includes(after, before))
    return refuse(next.texts, "list of alternative names", fmt::format("{}", fmt::join(before, ", ")),
                  fmt::format("{}", fmt::join(after, ", ")), "ssl.allow.san.changes");
  return {};
}

}  // namespace pelton::broker
