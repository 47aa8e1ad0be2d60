#include "broker/security/oauth/signature.h"

#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/rsa.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <memory>
#include <vector>

#include "reactor/base/bytes.h"

namespace pelton::broker::oauth {
namespace {

constexpr std::array<Algorithm, 10> kAlgorithms = {{
    {"RS256", KeyType::kRsa, "SHA256"},
    {"RS384", KeyType::kRsa, "SHA384"},
    {"RS512", KeyType::kRsa, "SHA512"},
    {"PS256", KeyType::kRsa, "SHA256", true},
    {"PS384", KeyType::kRsa, "SHA384", true},
    {"PS512", KeyType::kRsa, "SHA512", true},
    {"ES256", KeyType::kP256, "SHA256"},
    {"ES384", KeyType::kP384, "SHA384"},
    {"ES512", KeyType::kP521, "SHA512"},
    {"EdDSA", KeyType::kEdwards, nullptr},
}};

// A JWS holds the two numbers of an ECDSA signature side by side, and OpenSSL expects DER. The result is empty on
// error.
std::vector<uint8_t> ecdsa_to_der(Bytes signature) {
  auto half = static_cast<int>(signature.size() / 2);
  std::unique_ptr<ECDSA_SIG, FreeWith<ECDSA_SIG_free>> pair(ECDSA_SIG_new());
  BIGNUM* r = BN_bin2bn(signature.data(), half, nullptr);
  BIGNUM* s = BN_bin2bn(signature.data() + half, half, nullptr);
  if (pair == nullptr || ECDSA_SIG_set0(pair.get(), r, s) != 1) {
    BN_free(r);
    BN_free(s);
    return {};
  }
  int size = i2d_ECDSA_SIG(pair.get(), nullptr);
  if (size <= 0) return {};
  std::vector<uint8_t> der(static_cast<size_t>(size));
  uint8_t* end = der.data();
  i2d_ECDSA_SIG(pair.get(), &end);
  return der;
}

bool digest_verify(const Algorithm& algorithm, EVP_PKEY* key, Bytes message, Bytes signature) {
  std::unique_ptr<EVP_MD_CTX, FreeWith<EVP_MD_CTX_free>> context(EVP_MD_CTX_new());
  EVP_PKEY_CTX* options = nullptr;
  if (context == nullptr ||
      EVP_DigestVerifyInit_ex(context.get(), &options, algorithm.digest, nullptr, nullptr, key, nullptr) != 1)
    return false;
  if (algorithm.pss && (EVP_PKEY_CTX_set_rsa_padding(options, RSA_PKCS1_PSS_PADDING) != 1 ||
                        EVP_PKEY_CTX_set_rsa_pss_saltlen(options, RSA_PSS_SALTLEN_DIGEST) != 1))
    return false;
  return EVP_DigestVerify(context.get(), signature.data(), signature.size(), message.data(), message.size()) == 1;
}

}  // namespace

const Algorithm* find_algorithm(std::string_view name) {
  const auto* found = std::ranges::find(kAlgorithms, name, &Algorithm::name);
  return found == kAlgorithms.end() ? nullptr : found;
}

bool verify_signature(const Algorithm& algorithm, EVP_PKEY* key, std::string_view message, std::string_view signature) {
  bool ecdsa = algorithm.key_type != KeyType::kRsa && algorithm.key_type != KeyType::kEdwards;
  int size = ecdsa ? 2 * ((EVP_PKEY_get_bits(key) + 7) / 8) : EVP_PKEY_get_size(key);
  if (signature.size() != static_cast<size_t>(size)) return false;
  bool valid = ecdsa ? digest_verify(algorithm, key, as_bytes(message), ecdsa_to_der(as_bytes(signature)))
                     : digest_verify(algorithm, key, as_bytes(message), as_bytes(signature));
  // TLS handshakes on this thread would mistake the errors for their own.
  ERR_clear_error();
  return valid;
}

}  // namespace pelton::broker::oauth
