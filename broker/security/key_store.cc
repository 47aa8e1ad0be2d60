#include "broker/security/key_store.h"

#include <climits>
#include <utility>

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/pkcs12.h>
#include <openssl/provider.h>

#include "broker/security/pem_text.h"

namespace pelton::broker {
namespace {

using enum StoreFault::Blame;
using Bio = std::unique_ptr<BIO, FreeWith<BIO_free_all>>;
using Context = std::unique_ptr<OSSL_LIB_CTX, FreeWith<OSSL_LIB_CTX_free>>;
using Provider = std::unique_ptr<OSSL_PROVIDER, FreeWith<OSSL_PROVIDER_unload>>;
using Pkcs12 = std::unique_ptr<PKCS12, FreeWith<PKCS12_free>>;

std::unexpected<StoreFault> fail(StoreFault::Blame blame, std::string why) {
  return std::unexpected(StoreFault{blame, std::move(why)});
}

bool starts_with(std::string_view bytes, std::initializer_list<unsigned char> magic) {
  return bytes.starts_with(std::string_view(reinterpret_cast<const char*>(magic.begin()), magic.size()));
}

// ---------------------------------------------------------------- PEM

Bio bio_over(const std::string& text) { return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size()))); }

int give_password(char* buffer, int size, int, void* context) {
  const auto& password = *static_cast<const std::string*>(context);
  if (password.size() > static_cast<size_t>(size)) return -1;
  password.copy(buffer, password.size());
  return static_cast<int>(password.size());
}

Result<EvpKey, StoreFault> read_pem_key(const std::string& text, const StorePasswords& passwords) {
  if (text.find("PRIVATE KEY-----") == std::string::npos) return EvpKey();
  Bio bio = bio_over(text);
  std::string password = passwords.key;
  EvpKey key(PEM_read_bio_PrivateKey(bio.get(), nullptr, &give_password, &password));
  if (key != nullptr) return key;
  bool encrypted = text.find("ENCRYPTED") != std::string::npos;
  if (!encrypted) return fail(kStore, "the private key cannot be parsed");
  if (password.empty()) return fail(kKeyPassword, "the private key is encrypted, but no password is set");
  return fail(kKeyPassword, "wrong password for the private key");
}

Result<KeyStore, StoreFault> read_pem(std::string_view bytes, const StorePasswords& passwords) {
  std::string text = normal_pem(bytes);
  auto key = read_pem_key(text, passwords);
  if (!key) return std::unexpected(key.error());
  KeyStore store{.key = std::move(*key), .certificates = {}};
  Bio bio = bio_over(text);
  while (X509* certificate = PEM_read_bio_X509(bio.get(), nullptr, nullptr, nullptr))
    store.certificates.emplace_back(certificate);
  bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE;
  if (!at_end) return fail(kStore, fmt::format("certificate {} is corrupt", store.certificates.size() + 1));
  return store;
}

// ---------------------------------------------------------------- PKCS12

// Java 8 encrypted with algorithms that OpenSSL has set apart. They are loaded for a file only.
struct Algorithms {
  Context context{OSSL_LIB_CTX_new()};
  Provider usual{OSSL_PROVIDER_load(context.get(), "default")};
  Provider legacy{OSSL_PROVIDER_load(context.get(), "legacy")};
};

// What was read with algorithms of its own, for use with the process's.
EvpKey for_process(const EVP_PKEY* key) {
  unsigned char* encoded = nullptr;
  int size = i2d_PrivateKey(key, &encoded);
  if (size <= 0) return {};
  const unsigned char* from = encoded;
  EvpKey copy(d2i_AutoPrivateKey(nullptr, &from, size));
  OPENSSL_clear_free(encoded, static_cast<size_t>(size));
  return copy;
}

Certificate for_process(const X509* certificate) {
  unsigned char* encoded = nullptr;
  int size = i2d_X509(certificate, &encoded);
  if (size <= 0) return {};
  const unsigned char* from = encoded;
  Certificate copy(d2i_X509(nullptr, &from, size));
  OPENSSL_free(encoded);
  return copy;
}

Result<KeyStore, StoreFault> read_pkcs12(std::string_view bytes, const StorePasswords& passwords) {
  Algorithms algorithms;
  PKCS12* parsed = PKCS12_init_ex(NID_pkcs7_data, algorithms.context.get(), nullptr);
  const auto* from = reinterpret_cast<const unsigned char*>(bytes.data());
  Pkcs12 file(d2i_PKCS12(&parsed, &from, static_cast<long>(bytes.size())));
  if (file == nullptr) return fail(kStore, "the contents are corrupt, or neither PEM nor PKCS12");
  const char* password = passwords.store.c_str();
  if (PKCS12_mac_present(file.get()) && !PKCS12_verify_mac(file.get(), password, -1) &&
      (!passwords.store.empty() || !PKCS12_verify_mac(file.get(), nullptr, 0))) {
    return fail(kStorePassword, passwords.store.empty() ? "the store is password-protected, but no password is set"
                                                        : "wrong password for the store");
  }
  EVP_PKEY* raw_key = nullptr;
  X509* raw_leaf = nullptr;
  STACK_OF(X509)* raw_others = nullptr;
  if (!PKCS12_parse(file.get(), password, &raw_key, &raw_leaf, &raw_others))
    return fail(kStore, "the contents cannot be decrypted with the store's password");
  EvpKey key(raw_key);
  Certificate leaf(raw_leaf);
  KeyStore store;
  if (key != nullptr) store.key = for_process(key.get());
  if (leaf != nullptr) store.certificates.push_back(for_process(leaf.get()));
  while (X509* other = sk_X509_shift(raw_others)) {
    Certificate owned(other);
    store.certificates.push_back(for_process(other));
  }
  sk_X509_free(raw_others);
  return store;
}

}  // namespace

Result<KeyStore, StoreFault> read_key_store(std::string_view bytes, const StorePasswords& passwords,
                                            std::string_view path) {
  if (bytes.size() > INT_MAX) return fail(kStore, "the store is too large");
  if (starts_with(bytes, {0xFE, 0xED, 0xFE, 0xED}) || starts_with(bytes, {0xCE, 0xCE, 0xCE, 0xCE})) {
    return fail(kStore, fmt::format("the JKS format is not supported; convert the file: keytool -importkeystore "
                                    "-srckeystore {0} -destkeystore {0}.p12 -deststoretype PKCS12",
                                    path));
  }
  ERR_clear_error();
  auto store = bytes.find("-----BEGIN") != std::string_view::npos ? read_pem(bytes, passwords)
                                                                  : read_pkcs12(bytes, passwords);
  ERR_clear_error();
  return store;
}

}  // namespace pelton::broker
