#include "proto/sasl/scram_crypto.h"

#include <openssl/core_names.h>
#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/params.h>
#include <openssl/rand.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "reactor/base/bytes.h"
#include "reactor/base/check.h"

namespace pelton::proto::sasl {
namespace {

using MacContext = std::unique_ptr<EVP_MAC_CTX, decltype(&EVP_MAC_CTX_free)>;

// Looking an algorithm up costs more than hashing a SCRAM message, so each is fetched once and never released.
struct FetchedHash {
  EVP_MD* md;
  EVP_MAC_CTX* hmac;  // It is only copied.

  explicit FetchedHash(std::string name) : md(EVP_MD_fetch(nullptr, name.c_str(), nullptr)), hmac(nullptr) {
    EVP_MAC* mac = EVP_MAC_fetch(nullptr, "HMAC", nullptr);
    CHECK(md != nullptr && mac != nullptr, "OpenSSL lacks a hash function of SCRAM");
    hmac = EVP_MAC_CTX_new(mac);
    EVP_MAC_free(mac);
    OSSL_PARAM parameters[] = {OSSL_PARAM_construct_utf8_string(OSSL_MAC_PARAM_DIGEST, name.data(), 0),
                               OSSL_PARAM_construct_end()};
    const uint8_t key[32] = {};
    bool ready = hmac != nullptr && EVP_MAC_init(hmac, key, sizeof key, parameters) == 1;
    CHECK(ready, "OpenSSL cannot set up HMAC");
  }
};

const FetchedHash& fetched(ScramHash hash) {
  if (hash == ScramHash::kSha256) {
    static const FetchedHash sha256("SHA256");
    return sha256;
  }
  if (hash == ScramHash::kSha512) {
    static const FetchedHash sha512("SHA512");
    return sha512;
  }
  static const FetchedHash sha1("SHA1");
  return sha1;
}

uint8_t* output_of(std::string& text) { return reinterpret_cast<uint8_t*>(text.data()); }

// OpenSSL gives a null pointer a meaning of its own, and an empty view may hold one.
const uint8_t* input_of(std::string_view text) { return as_bytes(text.empty() ? "" : text).data(); }

}  // namespace

std::optional<ScramHash> scram_hash_named(std::string_view mechanism) {
  for (ScramHash hash : {ScramHash::kSha256, ScramHash::kSha512}) {
    if (mechanism == mechanism_name(hash)) return hash;
  }
  return std::nullopt;
}

std::optional<ScramHash> scram_hash_numbered(int8_t mechanism) {
  if (mechanism != 1 && mechanism != 2) return std::nullopt;
  return static_cast<ScramHash>(mechanism);
}

std::string_view mechanism_name(ScramHash hash) {
  if (hash == ScramHash::kSha1) return "SCRAM-SHA-1";
  return hash == ScramHash::kSha256 ? "SCRAM-SHA-256" : "SCRAM-SHA-512";
}

size_t digest_size(ScramHash hash) {
  if (hash == ScramHash::kSha1) return 20;
  return hash == ScramHash::kSha256 ? 32 : 64;
}

std::string digest(ScramHash hash, std::string_view data) {
  std::string result(digest_size(hash), '\0');
  int done = EVP_Digest(input_of(data), data.size(), output_of(result), nullptr, fetched(hash).md, nullptr);
  CHECK(done == 1, "OpenSSL cannot compute a digest");
  return result;
}

std::string hmac(ScramHash hash, std::string_view key, std::string_view data) {
  std::string result(digest_size(hash), '\0');
  MacContext context(EVP_MAC_CTX_dup(fetched(hash).hmac), &EVP_MAC_CTX_free);
  size_t size = 0;
  bool done = context && EVP_MAC_init(context.get(), input_of(key), key.size(), nullptr) == 1 &&
              EVP_MAC_update(context.get(), input_of(data), data.size()) == 1 &&
              EVP_MAC_final(context.get(), output_of(result), &size, result.size()) == 1;
  CHECK(done, "OpenSSL cannot compute an HMAC");
  return result;
}

std::string salt_password(ScramHash hash, std::string_view password, std::string_view salt, int32_t iterations) {
  std::string result(digest_size(hash), '\0');
  int done = PKCS5_PBKDF2_HMAC(reinterpret_cast<const char*>(input_of(password)), static_cast<int>(password.size()),
                               input_of(salt), static_cast<int>(salt.size()), iterations, fetched(hash).md,
                               static_cast<int>(result.size()), output_of(result));
  CHECK(done == 1, "OpenSSL cannot run PBKDF2");
  return result;
}

bool secrets_equal(std::string_view a, std::string_view b) {
  return a.size() == b.size() && CRYPTO_memcmp(input_of(a), input_of(b), a.size()) == 0;
}

std::string random_bytes(size_t count) {
  std::string bytes(count, '\0');
  int done = RAND_bytes(output_of(bytes), static_cast<int>(count));
  CHECK(done == 1, "OpenSSL has no random numbers");
  return bytes;
}

std::string java_style_salt(std::string_view entropy) {
  std::vector<uint8_t> number(entropy.begin(), entropy.begin() + 17);
  number.front() &= 3;
  std::string digits;
  do {
    unsigned remainder = 0;
    for (uint8_t& byte : number) {
      unsigned dividend = remainder * 256 + byte;
      byte = static_cast<uint8_t>(dividend / 36);
      remainder = dividend % 36;
    }
    digits.insert(digits.begin(), "0123456789abcdefghijklmnopqrstuvwxyz"[remainder]);
  } while (std::ranges::max(number) != 0);
  return digits;
}

std::string client_key(ScramHash hash, std::string_view salted_password) {
  return hmac(hash, salted_password, "Client Key");
}

ScramCredential make_credential(ScramHash hash, std::string_view salted_password, std::string_view salt,
                                int32_t iterations) {
  return {.salt = std::string(salt),
          .stored_key = digest(hash, client_key(hash, salted_password)),
          .server_key = hmac(hash, salted_password, "Server Key"),
          .iterations = iterations};
}

}  // namespace pelton::proto::sasl
