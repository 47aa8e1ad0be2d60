#include "broker/security/tls/listener_tls.h"

#include <algorithm>
#include <ctime>
#include <iterator>
#include <limits>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <openssl/x509v3.h>

#include "broker/core/config/config_value.h"
#include "broker/security/tls/cipher_suites.h"
#include "broker/security/tls/crl_cache.h"
#include "broker/security/tls/renewal_check.h"
#include "broker/security/tls/server_keys.h"
#include "reactor/base/printable.h"
#include "reactor/tls/certificate_info.h"
#include "reactor/tls/key_entries.h"
#include "reactor/tls/key_store.h"
#include "reactor/tls/subject_name.h"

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
constexpr std::string_view kTruncated = "the last PEM block has no END line and is ignored; copy it again";

class Loader {
 public:
  Loader(const SslTexts& texts, const StoreFiles& files) : texts_(texts), files_(files) {}

  Result<std::shared_ptr<const TlsContext>, TlsFault> load() {
    if (!take_versions() || !take_keystore() || !take_truststore() || !take_client_auth() || !take_revocation())
      return std::unexpected(std::move(fault_));
    settings_.kernel_offload = trimmed(texts_.value("pelton.tls.kernel.offload")) != "off";
    std::vector<std::string> notes;
    auto context = make_server_context(settings_, entries_, now_s_, notes);
    if (!context) {
      fail(keystore_key(), fmt::format("the listener cannot complete a handshake with {}: {}. Use an RSA key of at "
                                       "least 2048 bits or an EC key on P-256, and cipher suites for that key type",
                                       protocol_settings(), context.error()));
      return std::unexpected(std::move(fault_));
    }
    for (const std::string& note : notes) warn(keystore_key(), note);
    return std::move(*context);
  }

  std::vector<std::string> take_warnings() { return std::move(warnings_); }

 private:
  bool fail(std::string_view key, std::string_view why) {
    fault_ = {texts_.at(key).name, texts_.complaint(key, why)};
    return false;
  }

  void warn(std::string_view key, std::string_view why) {
    constexpr size_t kMaxWarnings = 20;
    if (warnings_.size() < kMaxWarnings) warnings_.push_back(texts_.complaint(key, why));
  }

  // Reports only the first one, because a bundle of public CAs can hold many expired certificates.
  void warn_of_dates(const std::vector<Certificate>& certificates, std::string_view key, std::string_view role,
                     std::string_view advice) {
    for (const Certificate& each : certificates) {
      if (auto problem = validity_problem(each.get(), now_s_))
        return warn(key, fmt::format("{}, {}, {}; {}", certificate_label(each.get()), role, *problem, advice));
    }
  }

  std::string_view keystore_key() const { return texts_.given(kKeystore) ? kKeystore : kInlineKey; }

  std::string protocol_settings() const {
    const SslText &protocols = texts_.at("ssl.enabled.protocols"), &suites = texts_.at("ssl.cipher.suites");
    return fmt::format("{}={} and {}", protocols.name, protocols.value,
                       suites.value.empty() ? "the default cipher suites" : suites.name + "=" + suites.value);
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
    warnings_ = std::move(versions->warnings);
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
      if (!files_.keystore.error.empty()) return fail(kKeystore, files_.keystore.error);
      return read_keys(files_.keystore.bytes, kKeystore) && take_entries(kKeystore);
    }
    if (inline_key != inline_chain)
      return fail(inline_key ? kInlineChain : kInlineKey,
                  "the private key and its certificate chain must be set together");
    if (inline_key) return read_inline_keys(kInlineKey) && read_inline_keys(kInlineChain) && take_entries(kInlineChain);
    return fail(kKeystore,
                "a TLS listener needs a private key and its certificate; specify a PEM, PKCS12 or JKS file with both");
  }

  bool read_inline_keys(std::string_view key) {
    if (texts_.value(key).contains("-----BEGIN")) return read_keys(texts_.value(key), key);
    return fail(key, "is not PEM text; to name a file, use ssl.keystore.location");
  }

  // Adds the entries in `bytes`, which the setting `key` names or contains, to the keystore.
  bool read_keys(const std::string& bytes, std::string_view key) {
    // Apache Kafka has no store password for PEM, other brokers' users do: it opens the key then.
    const std::string& key_password =
        texts_.value(texts_.given(kSslKeyPassword) ? kSslKeyPassword : kKeystorePassword);
    auto store = read_key_store(bytes, {texts_.value(kKeystorePassword), key_password}, texts_.value(kKeystore));
    if (!store) return blame(store.error(), key, kKeystorePassword);
    if (store->truncated) warn(key, kTruncated);
    for (const StoreFault& each : store->unreadable_keys) warn(key, fmt::format("a key is not used: {}", each.why));
    std::ranges::move(store->keys, std::back_inserter(keystore_.keys));
    std::ranges::move(store->certificates, std::back_inserter(keystore_.certificates));
    return true;
  }

  bool take_entries(std::string_view chain_key) {
    if (keystore_.keys.empty()) return fail(keystore_key(), "contains no private key");
    if (keystore_.certificates.empty()) return fail(chain_key, "contains a private key but no certificate");
    std::vector<std::string> notes;
    entries_ = key_entries_of(keystore_, now_s_, notes);
    if (entries_.empty())
      return fail(keystore_key(),
                  "the private key does not match any of the certificates; use the certificate issued for this key");
    for (const std::string& note : notes) warn(keystore_key(), note);
    for (const KeyEntry& entry : entries_)
      warn_of_dates(entry.identity.chain, chain_key, "a certificate in the chain of " + entry.label,
                    "clients may reject the chain, so replace or remove it");
    return true;
  }

  bool blame(const StoreFault& fault, std::string_view store, std::string_view store_password) {
    if (fault.blame == StoreFault::Blame::kStore) return fail(store, fault.why);
    bool is_file = store == kKeystore || store == kTruststore;
    return fail(fault.blame == StoreFault::Blame::kKeyPassword ? kSslKeyPassword : store_password,
                fmt::format("{} ({}{}{})", fault.why, texts_.at(store).name, is_file ? "=" : "",
                            is_file ? texts_.value(store) : ""));
  }

  // --- the truststore ---
  bool take_truststore() {
    if (texts_.at(kTruststore).name == java::kTrustStore && trimmed(texts_.value(kClientAuth)) == "none") return true;
    bool from_file = texts_.given(kTruststore);
    if (from_file && texts_.given(kInlineTrusted)) return fail_double(kInlineTrusted, kTruststore);
    if (!from_file && !texts_.given(kInlineTrusted)) return true;
    std::string_view key = from_file ? kTruststore : kInlineTrusted;
    if (from_file && !files_.truststore.error.empty()) return fail(key, files_.truststore.error);
    auto store = read_key_store(from_file ? files_.truststore.bytes : texts_.value(kInlineTrusted),
                                {texts_.value(kTruststorePassword), {}}, texts_.value(kTruststore),
                                StoreUse::kTruststore);
    if (!store) return blame(store.error(), key, kTruststorePassword);
    if (store->truncated) warn(key, kTruncated);
    for (const StoredCertificate& each : store->certificates)
      if (each.trusted) settings_.trusted.push_back(share(each.certificate));
    if (settings_.trusted.empty()) return fail(key, "contains no certificate");
    if (trimmed(texts_.value(kClientAuth)) == "none") return true;
    warn_of_untrusted(*store, key);
    warn_of_dates(settings_.trusted, key, "a trusted certificate", "replace or remove it");
    return true;
  }

  void warn_of_untrusted(const KeyStore& store, std::string_view key) {
    for (const StoredCertificate& each : store.certificates) {
      auto is_same = [&](const Certificate& other) { return X509_cmp(other.get(), each.certificate.get()) == 0; };
      if (each.trusted || std::ranges::any_of(settings_.trusted, is_same)) continue;
      warn(key, fmt::format("{} is not trusted, because it is only stored with a private key; to accept the clients "
                            "that it signed, add it with keytool -importcert",
                            printable(subject_name(each.certificate.get()))));
    }
  }

  bool take_client_auth() {
    // Dynamic values are stored as they were sent, but validated without surrounding white space.
    std::string_view wanted = trimmed(texts_.value(kClientAuth));
    if (wanted == "required") settings_.client_auth = TlsClientAuth::kRequired;
    else if (wanted == "requested") settings_.client_auth = TlsClientAuth::kRequested;
    else if (wanted != "none") return fail(kClientAuth, "must be required, requested or none");
    if (settings_.client_auth == TlsClientAuth::kNone || !settings_.trusted.empty()) return true;
    return fail(kClientAuth, "set ssl.truststore.location to the CA certificates that sign the client certificates");
  }

  bool take_revocation() {
    auto checker = CrlCache::shared(texts_.revocation());
    if (!checker) fault_ = {std::string(kCrlLocationKey), checker.error()};
    if (checker && settings_.client_auth != TlsClientAuth::kNone) settings_.revocation = *checker;
    return checker.has_value();
  }

  const SslTexts& texts_;
  const StoreFiles& files_;
  const int64_t now_s_ = std::time(nullptr);
  TlsSettings settings_;
  KeyStore keystore_;
  std::vector<KeyEntry> entries_;
  std::vector<std::string> warnings_;
  TlsFault fault_;
};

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

Result<void, TlsFault> check_names(const X509* old_one, const X509* new_one, const SslTexts& texts) {
  if (!texts.flag("ssl.allow.dn.changes") &&
      X509_NAME_cmp(X509_get_subject_name(old_one), X509_get_subject_name(new_one)) != 0)
    return refuse(texts, "subject", subject_name(old_one), subject_name(new_one), "ssl.allow.dn.changes");
  Names before = alternative_names_of(old_one), after = alternative_names_of(new_one);
  if (!texts.flag("ssl.allow.san.changes") && !std::ranges::includes(after, before))
    return refuse(texts, "list of alternative names", fmt::format("{}", fmt::join(before, ", ")),
                  fmt::format("{}", fmt::join(after, ", ")), "ssl.allow.san.changes");
  return {};
}

// Returns the certificate of `tls` with the same type of key as `other`, or else its first certificate.
const X509* counterpart(const ListenerTls& tls, const X509* other) {
  for (const Certificate& each : tls.context->certificates())
    if (key_type(each.get()) == key_type(other)) return each.get();
  return tls.context->certificate();
}

}  // namespace

int64_t ListenerTls::expires_s() const {
  int64_t first = std::numeric_limits<int64_t>::max();
  for (const Certificate& each : context->certificates()) first = std::min(first, not_after_s(each.get()));
  return first;
}

Result<ListenerTls, TlsFault> load_listener_tls(const SslTexts& texts, const StoreFiles& files) {
  constexpr std::string_view kRules = "ssl.principal.mapping.rules";
  auto principals = PrincipalMapping::parse(texts.value(kRules));
  if (!principals)
    return std::unexpected(TlsFault{texts.at(kRules).name, texts.complaint(kRules, principals.error())});
  Loader loader(texts, files);
  auto context = loader.load();
  if (!context) return std::unexpected(context.error());
  return ListenerTls{std::move(*context), std::make_shared<const PrincipalMapping>(std::move(*principals)), texts,
                     files.digest, loader.take_warnings(), context_for_renewal_check(texts)};
}

std::optional<std::string> validity_warning(const ListenerTls& tls, std::string_view listener, int64_t now_s) {
  for (const Certificate& each : tls.context->certificates()) {
    auto problem = validity_problem(each.get(), now_s);
    if (!problem) continue;
    return fmt::format("The certificate of listener {} {}: clients will reject it. Replace {} in {}", listener,
                       *problem, certificate_label(each.get()),
                       tls.texts.given(kKeystore) ? tls.texts.value(kKeystore) : tls.texts.at(kInlineChain).name);
  }
  return std::nullopt;
}

std::string description_of(const ListenerTls& tls) {
  std::vector<std::string> parts;
  for (const Certificate& each : tls.context->certificates())
    parts.push_back(fmt::format("{}, valid until {}", subject_name(each.get()), utc_date(not_after_s(each.get()))));
  return fmt::format("{}", fmt::join(parts, "; "));
}

Result<void, TlsFault> check_replacement(const ListenerTls& now, const ListenerTls& next) {
  if (const int64_t now_s = std::time(nullptr); next.expires_s() <= now_s && now_s < now.expires_s()) {
    std::string_view store = next.texts.given(kKeystore) ? kKeystore : kInlineChain;
    std::string why = fmt::format("the new certificate expired on {}; supply a valid one", utc_date(next.expires_s()));
    return std::unexpected(TlsFault{next.texts.at(store).name, next.texts.complaint(store, why)});
  }
  for (const Certificate& each : now.context->certificates())
    if (auto kept = check_names(each.get(), counterpart(next, each.get()), next.texts); !kept) return kept;
  for (const Certificate& each : next.context->certificates())
    if (auto kept = check_names(counterpart(now, each.get()), each.get(), next.texts); !kept) return kept;
  return {};
}

}  // namespace pelton::broker
