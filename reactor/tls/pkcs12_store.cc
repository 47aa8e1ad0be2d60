#include "reactor/tls/pkcs12_store.h"

#include <fmt/format.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>

#include <algorithm>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "reactor/base/printable.h"

namespace pelton {
namespace {

// Java marks the certificate of a trusted certificate entry with this attribute.
constexpr const char* kTrustedKeyUsageOid = "2.16.840.1.113894.746875.1.1";
constexpr int kMaxBagNesting = 8;

void free_safes(STACK_OF(PKCS7) * safes) { sk_PKCS7_pop_free(safes, PKCS7_free); }
void free_bags(STACK_OF(PKCS12_SAFEBAG) * bags) { sk_PKCS12_SAFEBAG_pop_free(bags, PKCS12_SAFEBAG_free); }

using Bags = std::unique_ptr<STACK_OF(PKCS12_SAFEBAG), FreeWith<free_bags>>;
using Provider = std::unique_ptr<OSSL_PROVIDER, FreeWith<OSSL_PROVIDER_unload>>;

std::string local_key_id(const PKCS12_SAFEBAG* bag) {
  const ASN1_TYPE* id = PKCS12_SAFEBAG_get0_attr(bag, NID_localKeyID);
  if (id == nullptr || id->type != V_ASN1_OCTET_STRING) return {};
  const unsigned char* data = ASN1_STRING_get0_data(id->value.octet_string);
  return {data, data + ASN1_STRING_length(id->value.octet_string)};
}

std::string alias_of(PKCS12_SAFEBAG* bag) {
  char* name = PKCS12_get_friendlyname(bag);
  std::string alias = name != nullptr ? name : "";
  OPENSSL_free(name);
  return alias;
}

// Reads one file. OpenSSL's PKCS12_parse() is not used, because it returns only the first key.
class Pkcs12Reader {
 public:
  Pkcs12Reader(const StorePasswords& passwords, StoreUse use) : passwords_(passwords), use_(use) {}

  Result<KeyStore, StoreFault> read(std::string_view bytes) {
    PKCS12* parsed = PKCS12_init_ex(NID_pkcs7_data, library_.get(), nullptr);
    const auto* from = reinterpret_cast<const unsigned char*>(bytes.data());
    std::unique_ptr<PKCS12, FreeWith<PKCS12_free>> file(d2i_PKCS12(&parsed, &from, static_cast<long>(bytes.size())));
    if (file == nullptr) return corrupt();
    // Like Java, skip the integrity check of a truststore that has no password configured.
    bool needs_mac = use_ == StoreUse::kKeystore || !passwords_.store.empty();
    if (PKCS12_mac_present(file.get()) == 1 && !verify_mac(file.get()) && needs_mac) return wrong_password();
    std::unique_ptr<STACK_OF(PKCS7), FreeWith<free_safes>> safes(PKCS12_unpack_authsafes(file.get()));
    if (safes == nullptr) return corrupt();
    for (int i = 0; i < sk_PKCS7_num(safes.get()); ++i)
      if (auto done = read_safe(sk_PKCS7_value(safes.get(), i)); !done) return std::unexpected(done.error());
    mark_trust_anchors();
    return std::move(store_);
  }

 private:
  static std::unexpected<StoreFault> corrupt() {
    return std::unexpected(StoreFault{.why = "the contents are corrupt, or neither PEM nor PKCS12 nor JKS"});
  }

  std::unexpected<StoreFault> wrong_password() const {
    return std::unexpected(
        StoreFault{StoreFault::Blame::kStorePassword, passwords_.store.empty()
                                                          ? "the store is password-protected, but no password is set"
                                                          : "wrong password for the store"});
  }

  // PKCS12 derives different keys from an empty password and from an absent one.
  static std::vector<const char*> spellings(const std::string& password) {
    if (password.empty()) return {"", nullptr};
    return {password.c_str()};
  }

  bool verify_mac(PKCS12* file) {
    verified_ = std::ranges::any_of(spellings(passwords_.store), [&](const char* password) {
      return PKCS12_verify_mac(file, password, length_of(password)) == 1;
    });
    return verified_;
  }

  static int length_of(const char* password) {
    return password == nullptr ? 0 : static_cast<int>(std::string_view(password).size());
  }

  Result<void, StoreFault> read_safe(PKCS7* safe) {
    if (PKCS7_type_is_data(safe)) {
      Bags bags(PKCS12_unpack_p7data(safe));
      if (bags == nullptr) return corrupt();
      return read_bags(bags.get(), 0);
    }
    if (!PKCS7_type_is_encrypted(safe)) return {};
    if (safe->d.encrypted == nullptr || safe->d.encrypted->enc_data->enc_data == nullptr) return corrupt();
    const PKCS7_ENC_CONTENT& content = *safe->d.encrypted->enc_data;
    for (const char* password : spellings(passwords_.store)) {
      Bags bags(static_cast<STACK_OF(PKCS12_SAFEBAG)*>(
          PKCS12_item_decrypt_d2i_ex(content.algorithm, ASN1_ITEM_rptr(PKCS12_SAFEBAGS), password, length_of(password),
                                     content.enc_data, 1, library_.get(), nullptr)));
      if (bags != nullptr) return read_bags(bags.get(), 0);
    }
    if (!verified_) return wrong_password();
    return std::unexpected(StoreFault{
        .why = legacy_ != nullptr ? "the contents cannot be decrypted with the store's password"
                                  : "the contents cannot be decrypted; if the file uses RC2, install OpenSSL's legacy "
                                    "provider, or set OPENSSL_MODULES to the tarball's lib/ossl-modules"});
  }

  // NOLINTNEXTLINE(misc-no-recursion): kMaxBagNesting bounds the depth.
  Result<void, StoreFault> read_bags(const STACK_OF(PKCS12_SAFEBAG) * bags, int depth) {
    if (depth > kMaxBagNesting) return corrupt();
    for (int i = 0; i < sk_PKCS12_SAFEBAG_num(bags); ++i) {
      PKCS12_SAFEBAG* bag = sk_PKCS12_SAFEBAG_value(bags, i);
      int type = PKCS12_SAFEBAG_get_nid(bag);
      Result<void, StoreFault> done;
      // Secret keys and revocation lists play no part in TLS.
      if (type == NID_keyBag || type == NID_pkcs8ShroudedKeyBag) read_key(bag);
      if (type == NID_certBag && PKCS12_SAFEBAG_get_bag_nid(bag) == NID_x509Certificate) done = read_certificate(bag);
      if (type == NID_safeContentsBag) done = read_bags(PKCS12_SAFEBAG_get0_safes(bag), depth + 1);
      if (!done) return done;
    }
    return {};
  }

  Result<void, StoreFault> read_certificate(const PKCS12_SAFEBAG* bag) {
    Certificate certificate(PKCS12_SAFEBAG_get1_cert(bag));
    if (certificate == nullptr) return corrupt();
    bool marked = X509at_get_attr_by_OBJ(PKCS12_SAFEBAG_get0_attrs(bag), trusted_usage_.get(), -1) >= 0;
    store_.certificates.push_back({local_key_id(bag), std::move(certificate), marked});
    return {};
  }

  void read_key(PKCS12_SAFEBAG* bag) {
    key_ids_.push_back(local_key_id(bag));
    if (use_ == StoreUse::kTruststore) return;
    std::string alias = alias_of(bag);
    std::string name = alias.empty() ? "the private key" : fmt::format("the private key \"{}\"", printable(alias));
    std::unique_ptr<PKCS8_PRIV_KEY_INFO, FreeWith<PKCS8_PRIV_KEY_INFO_free>> decrypted;
    const PKCS8_PRIV_KEY_INFO* info = PKCS12_SAFEBAG_get0_p8inf(bag);
    if (info == nullptr) {
      decrypted.reset(decrypt_key(bag));
      info = decrypted.get();
    }
    EvpKey key(info != nullptr ? EVP_PKCS82PKEY(info) : nullptr);
    if (key != nullptr)
      store_.keys.push_back({std::move(alias), key_ids_.back(), std::move(key)});
    else if (info == nullptr)
      store_.unreadable_keys.push_back({StoreFault::Blame::kKeyPassword, "wrong password for " + name});
    else
      store_.unreadable_keys.push_back({StoreFault::Blame::kStore, name + " cannot be parsed"});
  }

  // keytool ignores -keypass for PKCS12, so the store's password is tried even if a key password is configured.
  PKCS8_PRIV_KEY_INFO* decrypt_key(const PKCS12_SAFEBAG* bag) const {
    for (const std::string* text : {&passwords_.key, &passwords_.store}) {
      for (const char* password : spellings(*text))
        if (auto* info = PKCS12_decrypt_skey_ex(bag, password, length_of(password), library_.get(), nullptr))
          return info;
    }
    return nullptr;
  }

  // Java trusts the marked certificates and each key's own certificate, but not the CAs in a key's chain. A file
  // without keys has no chains, so all of its certificates count: "openssl pkcs12 -nokeys" marks none.
  void mark_trust_anchors() {
    for (StoredCertificate& each : store_.certificates)
      each.trusted |= key_ids_.empty() || (!each.id.empty() && std::ranges::count(key_ids_, each.id) > 0);
    // The certificate of a key without an ID comes first.
    if (std::ranges::count(key_ids_, std::string()) > 0 && !store_.certificates.empty())
      store_.certificates.front().trusted = true;
  }

  const StorePasswords& passwords_;
  StoreUse use_;
  // Java 8 encrypted with algorithms from OpenSSL's legacy provider. It is loaded only to decrypt this file.
  std::unique_ptr<OSSL_LIB_CTX, FreeWith<OSSL_LIB_CTX_free>> library_{OSSL_LIB_CTX_new()};
  Provider default_{OSSL_PROVIDER_load(library_.get(), "default")};
  Provider legacy_{OSSL_PROVIDER_load(library_.get(), "legacy")};
  std::unique_ptr<ASN1_OBJECT, FreeWith<ASN1_OBJECT_free>> trusted_usage_{OBJ_txt2obj(kTrustedKeyUsageOid, 1)};
  bool verified_ = false;  // The integrity check has confirmed the store's password.
  std::vector<std::string> key_ids_;
  KeyStore store_;
};

}  // namespace

Result<KeyStore, StoreFault> read_pkcs12_store(std::string_view bytes, const StorePasswords& passwords, StoreUse use) {
  return Pkcs12Reader(passwords, use).read(bytes);
}

}  // namespace pelton
