#include "client/config/tls_config.h"

#include <fmt/format.h>
#include <fnmatch.h>
#include <openssl/pem.h>

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <iterator>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "reactor/base/text_encoding.h"
#include "reactor/tls/certificate_info.h"
#include "reactor/tls/cipher_names.h"
#include "reactor/tls/key_entries.h"
#include "reactor/tls/key_store.h"
#include "reactor/tls/store_file.h"
#include "reactor/tls/tls_context.h"

namespace pelton::client::detail {
namespace {

struct TlsProperty {
  TlsProperty(PropertyReader& reader, std::string_view key) : name(reader.spelling(key)), value(reader.text(key)) {}
  [[nodiscard]] bool is_set() const { return !value.empty(); }
  std::string_view name;
  std::string value;
};

// The constructor asks for the properties, and load() reads the stores. No message repeats a password or a key.
class TlsConfigLoader {
 public:
  explicit TlsConfigLoader(PropertyReader& reader) : reader_(reader) {
    // The format of a store is detected from its contents.
    reader.ignore({"ssl.keystore.type", "ssl.truststore.type", "ssl.provider", "ssl.keymanager.algorithm",
                   "ssl.trustmanager.algorithm", "ssl.secure.random.implementation"});
    reader.refuse("ssl.engine.factory.class", "configure the stores with ssl.keystore.* and ssl.truststore.*");
  }

  std::shared_ptr<const TlsContext> load(const std::shared_ptr<RevocationChecker>& revocation) {
    settings_.revocation = revocation;
    bool is_valid = take_versions() && take_suites();
    is_valid &= take_truststore();
    is_valid &= take_keystore();
    if (!is_valid) return nullptr;
    auto context = TlsContext::make_client(settings_);
    if (context) return std::move(*context);
    fail("The ssl.* properties cannot be used", context.error());
    return nullptr;
  }

  std::string trusted_pem() {
    if (!take_truststore()) return "";
    std::unique_ptr<BIO, FreeWith<BIO_free>> pem(BIO_new(BIO_s_mem()));
    for (const Certificate& certificate : settings_.trusted) {
      if (PEM_write_bio_X509(pem.get(), certificate.get()) != 1)
        fail(truststore_.name, "a certificate cannot be encoded");
    }
    char* text = nullptr;
    long size = BIO_ctrl(pem.get(), BIO_CTRL_INFO, 0, static_cast<void*>(&text));
    return size > 0 ? std::string(text, static_cast<size_t>(size)) : "";
  }

 private:
  bool fail(std::string_view subject, std::string_view why) {
    reader_.fail(fmt::format("{}: {}", subject, why));
    return false;
  }

  bool fail_both(const TlsProperty& one, const TlsProperty& other) {
    return fail(one.name, fmt::format("{} is also set; remove one of the two", other.name));
  }

  bool take_versions() {
    constexpr std::string_view kName = "ssl.enabled.protocols";
    bool has_1_2 = protocols_.empty();
    bool has_1_3 = protocols_.empty();
    for (const std::string& name : protocols_) {
      has_1_2 |= name == "TLSv1.2";
      has_1_3 |= name == "TLSv1.3";
      // Many configurations still list the old versions, which Java disables too.
      if (name != "TLSv1.2" && name != "TLSv1.3" && !is_obsolete_protocol(name))
        return fail(kName, fmt::format("{} is not supported; use TLSv1.2 or TLSv1.3", name));
    }
    if (!has_1_2 && !has_1_3) return fail(kName, "the list must include TLSv1.2 or TLSv1.3");
    if (limited_to_1_2_ && !has_1_2) return fail(kName, "ssl.protocol=TLSv1.2 excludes every version in the list");
    settings_.min_version = has_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION;
    settings_.max_version = has_1_3 && !limited_to_1_2_ ? TLS1_3_VERSION : TLS1_2_VERSION;
    return true;
  }

  // A version that none of the suites belongs to is not offered.
  bool take_suites() {
    constexpr std::string_view kName = "ssl.cipher.suites";
    if (suites_.empty()) return true;
    if (is_openssl_cipher_list(reader_.peek(kName))) {
      // As in librdkafka, the list does not affect TLS 1.3. A word such as ALL would include anonymous suites.
      settings_.ciphers = fmt::format("{}:!aNULL:!eNULL", reader_.peek(kName));
      return true;
    }
    std::vector<CipherSuite> known = known_cipher_suites();
    for (const std::string& name : suites_) {
      if (auto found = std::ranges::find(known, name, &CipherSuite::standard); found != known.end()) {
        found->append_to(found->for_1_3 ? settings_.ciphersuites : settings_.ciphers);
        continue;
      }
      if (auto found = std::ranges::find(known, name, &CipherSuite::openssl); found != known.end())
        return fail(kName, fmt::format("{} is an OpenSSL name; use the standard name {}", name, found->standard));
      if (!is_obsolete_cipher_suite(name)) return fail(kName, fmt::format("cipher suite {} is unknown", name));
    }
    if (settings_.ciphers.empty()) settings_.min_version = TLS1_3_VERSION;
    if (settings_.ciphersuites.empty()) settings_.max_version = TLS1_2_VERSION;
    return settings_.min_version <= settings_.max_version ||
           fail(kName, "none of these cipher suites can be used with the enabled TLS versions");
  }

  bool take_truststore() {
    if (truststore_.is_set() && inline_trusted_.is_set()) return fail_both(inline_trusted_, truststore_);
    const TlsProperty& source = truststore_.is_set() ? truststore_ : inline_trusted_;
    if (!source.is_set()) return true;
    KeyStore store;
    if (!read_trusted(source, store)) return false;
    for (StoredCertificate& each : store.certificates)
      if (each.trusted) settings_.trusted.push_back(std::move(each.certificate));
    // An empty list would select the system's trust store.
    return !settings_.trusted.empty() || fail(describe(source), "the store contains no trusted certificate");
  }

  // As in OpenSSL, only the names that `openssl rehash` creates count in a directory.
  bool read_trusted(const TlsProperty& source, KeyStore& store) {
    std::error_code error;
    if (!is_file(source) || !std::filesystem::is_directory(source.value, error))
      return read_store(source, StoreUse::kTruststore, store);
    TlsProperty file = source;
    for (std::filesystem::directory_iterator entry(source.value, error), end; entry != end; entry.increment(error)) {
      if (fnmatch("????????.[0-9]", entry->path().filename().c_str(), 0) != 0 || !entry->exists(error)) continue;
      file.value = entry->path();
      if (!read_store(file, StoreUse::kTruststore, store)) return false;
    }
    if (error) return fail(describe(source), error.message());
    return !store.certificates.empty() || fail(describe(source), "the directory has no links from `openssl rehash`");
  }

  bool take_keystore() {
    if (key_file_.is_set() && inline_key_.is_set()) return fail_both(inline_key_, key_file_);
    if (chain_file_.is_set() && inline_chain_.is_set()) return fail_both(inline_chain_, chain_file_);
    bool uses_files = key_file_.is_set() || chain_file_.is_set();
    const TlsProperty& key = uses_files && !inline_key_.is_set() ? key_file_ : inline_key_;
    const TlsProperty& chain = uses_files && !inline_chain_.is_set() ? chain_file_ : inline_chain_;
    KeyStore store;
    if (keystore_.is_set()) {
      if (key.is_set()) return fail_both(key, keystore_);
      if (chain.is_set()) return fail_both(chain, keystore_);
      return read_store(keystore_, StoreUse::kKeystore, store) && select_key(store, keystore_);
    }
    if (key.is_set() != chain.is_set())
      return fail(key.name, fmt::format("this property and {} must be set together", chain.name));
    return !key.is_set() ||
           (read_store(key, StoreUse::kKeystore, store) &&
            (chain.value == key.value || read_store(chain, StoreUse::kKeystore, store)) && select_key(store, key));
  }

  // Takes the first key whose certificate a server would accept, or else the first key.
  bool select_key(const KeyStore& store, const TlsProperty& source) {
    if (store.keys.empty()) return fail(describe(source), "the store contains no private key");
    int64_t now_s = std::time(nullptr);
    std::vector<std::string> unused;
    std::vector<KeyEntry> entries = key_entries_of(store, now_s, unused);
    if (entries.empty()) return fail(describe(source), "no certificate matches the private key");
    auto usable = std::ranges::find_if(entries, [&](const KeyEntry& entry) {
      X509* certificate = entry.identity.certificate.get();
      return allows_client_use(certificate) && !validity_problem(certificate, now_s);
    });
    TlsIdentity& identity = (usable != entries.end() ? *usable : entries.front()).identity;
    settings_.certificate = std::move(identity.certificate);
    settings_.key = std::move(identity.key);
    settings_.chain = std::move(identity.chain);
    return true;
  }

  // Adds the entries that `source` names or contains to `store`.
  bool read_store(const TlsProperty& source, StoreUse use, KeyStore& store) {
    if (is_file(source) && holds_pem(source))
      return fail(source.name, "the value is PEM text, but this property takes the name of a file");
    if (!is_file(source) && !holds_pem(source))
      return fail(source.name, fmt::format("the value is not PEM text; to name a file, use {}",
                                           use == StoreUse::kKeystore ? keystore_.name : truststore_.name));
    StoreFile file = is_file(source) ? read_store_file(source.value) : StoreFile{.bytes = source.value, .error = {}};
    if (!file.error.empty()) return fail(describe(source), file.error);
    // A PEM file may have been saved as UTF-16. A binary store does not decode as text.
    if (auto text = decode_text_file(file.bytes, source.name); text && text->contains("-----BEGIN")) file.bytes = *text;
    const TlsProperty& password = use == StoreUse::kKeystore ? keystore_password_ : truststore_password_;
    StorePasswords passwords{password.value, key_password_.is_set() ? key_password_.value : password.value};
    auto read = read_key_store(file.bytes, passwords, is_file(source) ? source.value : "FILE", use);
    if (!read) {
      const StoreFault& fault = read.error();
      if (fault.blame == StoreFault::Blame::kStore) return fail(describe(source), fault.why);
      std::string_view blamed = fault.blame == StoreFault::Blame::kKeyPassword ? key_password_.name : password.name;
      return fail(blamed, fmt::format("{} ({})", fault.why, describe(source)));
    }
    std::ranges::move(read->keys, std::back_inserter(store.keys));
    std::ranges::move(read->certificates, std::back_inserter(store.certificates));
    return true;
  }

  static bool is_file(const TlsProperty& source) { return source.name.ends_with(".location"); }
  static bool holds_pem(const TlsProperty& source) { return source.value.contains("-----BEGIN"); }
  static std::string describe(const TlsProperty& source) {
    return is_file(source) ? fmt::format("{}={}", source.name, source.value) : std::string(source.name);
  }

  PropertyReader& reader_;
  TlsProperty keystore_{reader_, "ssl.keystore.location"};
  TlsProperty keystore_password_{reader_, "ssl.keystore.password"};
  TlsProperty key_password_{reader_, "ssl.key.password"};
  TlsProperty inline_key_{reader_, "ssl.keystore.key"};
  TlsProperty inline_chain_{reader_, "ssl.keystore.certificate.chain"};
  TlsProperty key_file_{reader_, "ssl.key.location"};
  TlsProperty chain_file_{reader_, "ssl.certificate.location"};
  TlsProperty truststore_{reader_, "ssl.truststore.location"};
  TlsProperty truststore_password_{reader_, "ssl.truststore.password"};
  TlsProperty inline_trusted_{reader_, "ssl.truststore.certificates"};
  std::vector<std::string> protocols_ = reader_.list("ssl.enabled.protocols");
  std::vector<std::string> suites_ = reader_.list("ssl.cipher.suites");
  bool limited_to_1_2_ = reader_.choice("ssl.protocol", {"TLSv1.2", "TLSv1.3", "TLS", "SSL"}, 1) == 0;
  TlsSettings settings_;
};

}  // namespace

std::shared_ptr<const TlsContext> read_tls_config(PropertyReader& reader, bool enabled,
                                                  const std::shared_ptr<RevocationChecker>& revocation) {
  TlsConfigLoader loader(reader);
  return enabled ? loader.load(revocation) : nullptr;
}

std::string read_truststore_as_pem(PropertyReader& reader) { return TlsConfigLoader(reader).trusted_pem(); }

bool is_openssl_cipher_list(std::string_view value) { return value.contains(':') || !value.contains('_'); }

}  // namespace pelton::client::detail
