#include "broker/security/oauth/key_set.h"

#include <fmt/format.h>
#include <openssl/core_names.h>
#include <openssl/err.h>
#include <openssl/param_build.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "broker/security/oauth/json.h"
#include "reactor/base/base64.h"
#include "reactor/base/bytes.h"

namespace pelton::broker::oauth {
namespace {

// RFC 7518 requires the minimum. The maximums bound the cost of one verification.
constexpr int kMinRsaBits = 2'048;
constexpr int kMaxRsaBits = 8'192;
constexpr int kMaxRsaExponentBits = 64;

struct Curve {
  const char* name;
  KeyType type;
  size_t coordinate_bytes;
};
constexpr std::array<Curve, 3> kCurves = {
    {{"P-256", KeyType::kP256, 32}, {"P-384", KeyType::kP384, 48}, {"P-521", KeyType::kP521, 66}}};

using BigNumber = std::unique_ptr<BIGNUM, FreeWith<BN_free>>;
using ParameterBuilder = std::unique_ptr<OSSL_PARAM_BLD, FreeWith<OSSL_PARAM_BLD_free>>;

bool member_is(const Json& jwk, std::string_view name, std::string_view value) {
  const std::string* found = find_string(jwk, name);
  return found != nullptr && *found == value;
}

// Some providers pad their keys or use the standard alphabet, and Apache Kafka accepts both.
std::optional<std::string> binary_member(const Json& jwk, std::string_view name) {
  const std::string* found = find_string(jwk, name);
  if (found == nullptr) return std::nullopt;
  std::string text = found->substr(0, found->find_last_not_of('=') + 1);
  std::ranges::replace(text, '+', '-');
  std::ranges::replace(text, '/', '_');
  return decode_base64(text, Base64Alphabet::kUrl);
}

BigNumber number_member(const Json& jwk, std::string_view name) {
  std::optional<std::string> bytes = binary_member(jwk, name);
  if (!bytes) return nullptr;
  return BigNumber(BN_bin2bn(as_bytes(*bytes).data(), static_cast<int>(bytes->size()), nullptr));
}

EvpKey key_from(const char* type, const ParameterBuilder& builder) {
  std::unique_ptr<OSSL_PARAM, FreeWith<OSSL_PARAM_free>> parameters(OSSL_PARAM_BLD_to_param(builder.get()));
  std::unique_ptr<EVP_PKEY_CTX, FreeWith<EVP_PKEY_CTX_free>> context(
      EVP_PKEY_CTX_new_from_name(nullptr, type, nullptr));
  EVP_PKEY* key = nullptr;
  if (parameters == nullptr || context == nullptr || EVP_PKEY_fromdata_init(context.get()) != 1 ||
      EVP_PKEY_fromdata(context.get(), &key, EVP_PKEY_PUBLIC_KEY, parameters.get()) != 1)
    return nullptr;
  return EvpKey(key);
}

EvpKey rsa_key(const Json& jwk) {
  BigNumber modulus = number_member(jwk, "n");
  BigNumber exponent = number_member(jwk, "e");
  if (modulus == nullptr || exponent == nullptr) return nullptr;
  if (BN_num_bits(modulus.get()) < kMinRsaBits || BN_num_bits(modulus.get()) > kMaxRsaBits) return nullptr;
  // With an exponent of 1, anybody could compute signatures.
  if (!BN_is_odd(exponent.get()) || BN_is_one(exponent.get()) || BN_num_bits(exponent.get()) > kMaxRsaExponentBits)
    return nullptr;
  ParameterBuilder builder(OSSL_PARAM_BLD_new());
  if (builder == nullptr || OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_N, modulus.get()) != 1 ||
      OSSL_PARAM_BLD_push_BN(builder.get(), OSSL_PKEY_PARAM_RSA_E, exponent.get()) != 1)
    return nullptr;
  return key_from("RSA", builder);
}

// OpenSSL rejects a point that is not on the curve.
EvpKey ecdsa_key(const Json& jwk, const Curve& curve) {
  BigNumber x = number_member(jwk, "x");
  BigNumber y = number_member(jwk, "y");
  std::vector<uint8_t> point(1 + 2 * curve.coordinate_bytes);
  point[0] = POINT_CONVERSION_UNCOMPRESSED;
  auto size = static_cast<int>(curve.coordinate_bytes);
  ParameterBuilder builder(OSSL_PARAM_BLD_new());
  if (x == nullptr || y == nullptr || builder == nullptr || BN_bn2binpad(x.get(), &point[1], size) != size ||
      BN_bn2binpad(y.get(), &point[1 + curve.coordinate_bytes], size) != size ||
      OSSL_PARAM_BLD_push_utf8_string(builder.get(), OSSL_PKEY_PARAM_GROUP_NAME, curve.name, 0) != 1 ||
      OSSL_PARAM_BLD_push_octet_string(builder.get(), OSSL_PKEY_PARAM_PUB_KEY, point.data(), point.size()) != 1)
    return nullptr;
  return key_from("EC", builder);
}

EvpKey edwards_key(const Json& jwk) {
  bool ed448 = member_is(jwk, "crv", "Ed448");
  std::optional<std::string> x = binary_member(jwk, "x");
  if (!x || (!ed448 && !member_is(jwk, "crv", "Ed25519"))) return nullptr;
  return EvpKey(
      EVP_PKEY_new_raw_public_key(ed448 ? EVP_PKEY_ED448 : EVP_PKEY_ED25519, nullptr, as_bytes(*x).data(), x->size()));
}

bool is_for_verification(const Json& jwk) {
  if (find_member(jwk, "use") != nullptr && !member_is(jwk, "use", "sig")) return false;
  const Json* operations = find_member(jwk, "key_ops");
  return operations == nullptr ||
         (operations->is_array() && std::find(operations->begin(), operations->end(), "verify") != operations->end());
}

std::optional<PublicKey> public_key(const Json& jwk) {
  if (!jwk.is_object() || !is_for_verification(jwk)) return std::nullopt;
  PublicKey result;
  if (const std::string* id = find_string(jwk, "kid")) result.id = *id;
  if (const std::string* name = find_string(jwk, "alg")) {
    result.algorithm = find_algorithm(*name);
    if (result.algorithm == nullptr) return std::nullopt;
  }
  if (member_is(jwk, "kty", "RSA")) {
    result.key = rsa_key(jwk);
  } else if (member_is(jwk, "kty", "OKP")) {
    result.type = KeyType::kEdwards;
    result.key = edwards_key(jwk);
  } else if (member_is(jwk, "kty", "EC")) {
    for (const Curve& curve : kCurves) {
      if (!member_is(jwk, "crv", curve.name)) continue;
      result.type = curve.type;
      result.key = ecdsa_key(jwk, curve);
    }
  }
  if (result.key == nullptr || (result.algorithm != nullptr && !result.fits(*result.algorithm))) return std::nullopt;
  return result;
}

}  // namespace

Result<KeySet, std::string> parse_key_set(std::string_view text) {
  if (text.size() > kMaxKeySetBytes) return std::unexpected("the key set is larger than 1 MiB");
  std::optional<Json> document = parse_json_object(text);
  if (!document) return std::unexpected("the content is not a valid JSON object");
  const Json* entries = find_member(*document, "keys");
  if (entries == nullptr || !entries->is_array()) return std::unexpected("the JSON object has no \"keys\" array");
  if (entries->size() > kMaxKeys) return std::unexpected(fmt::format("the key set has more than {} keys", kMaxKeys));
  KeySet set;
  for (const Json& entry : *entries)
    if (std::optional<PublicKey> key = public_key(entry)) set.keys.push_back(std::move(*key));
  set.skipped = entries->size() - set.keys.size();
  ERR_clear_error();
  return set;
}

}  // namespace pelton::broker::oauth
