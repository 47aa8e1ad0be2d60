#include "reactor/tls/pem_store.h"

#include <fmt/format.h>
#include <openssl/pem.h>

#include <memory>
#include <string>
#include <utility>

#include "reactor/tls/pem_text.h"

namespace pelton {
namespace {

using Bio = std::unique_ptr<BIO, FreeWith<BIO_free_all>>;

constexpr std::string_view kBlockBegin = "-----BEGIN ";

Bio bio_over(std::string_view text) { return Bio(BIO_new_mem_buf(text.data(), static_cast<int>(text.size()))); }

int copy_password(char* buffer, int size, int /*writing*/, void* context) {
  const auto& password = *static_cast<const std::string*>(context);
  if (password.size() > static_cast<size_t>(size)) return -1;
  password.copy(buffer, password.size());
  return static_cast<int>(password.size());
}

void add_pem_key(std::string_view block, std::string password, KeyStore& store) {
  using enum StoreFault::Blame;
  EvpKey key(PEM_read_bio_PrivateKey(bio_over(block).get(), nullptr, &copy_password, &password));
  if (key != nullptr)
    store.keys.push_back({.alias = {}, .id = {}, .key = std::move(key)});
  else if (!block.contains("ENCRYPTED"))
    store.unreadable_keys.push_back({kStore, "the private key cannot be parsed"});
  else if (password.empty())
    store.unreadable_keys.push_back({kKeyPassword, "the private key is encrypted, but no password is set"});
  else
    store.unreadable_keys.push_back({kKeyPassword, "wrong password for the private key"});
}

bool holds_certificate(std::string_view label) {
  return label == PEM_STRING_X509 || label == PEM_STRING_X509_OLD || label == PEM_STRING_X509_TRUSTED;
}

}  // namespace

Result<KeyStore, StoreFault> read_pem_store(std::string_view bytes, const StorePasswords& passwords, StoreUse use) {
  KeyStore store;
  size_t last_begin = bytes.rfind(kBlockBegin);
  store.truncated = last_begin != std::string_view::npos && !bytes.substr(last_begin).contains("-----END ");
  std::string text = normal_pem(bytes);
  for (std::string_view rest = text; !rest.empty();) {
    std::string_view block = rest.substr(0, rest.find(kBlockBegin, 1));
    rest.remove_prefix(block.size());
    std::string_view label = block.substr(kBlockBegin.size());
    label = label.substr(0, label.find("-----"));
    if (label.ends_with("PRIVATE KEY") && use == StoreUse::kKeystore) add_pem_key(block, passwords.key, store);
    if (!holds_certificate(label)) continue;
    std::string no_password;  // Without a callback, OpenSSL would prompt on the terminal.
    Certificate certificate(PEM_read_bio_X509_AUX(bio_over(block).get(), nullptr, &copy_password, &no_password));
    if (certificate == nullptr)
      return std::unexpected(
          StoreFault{.why = fmt::format("certificate {} is corrupt", store.certificates.size() + 1)});
    store.certificates.push_back({.id = {}, .certificate = std::move(certificate)});
  }
  return store;
}

}  // namespace pelton
