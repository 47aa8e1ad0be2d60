#include "storage/object/s3_signer.h"

#include <fmt/format.h>
#include <openssl/hmac.h>
#include <openssl/sha.h>

#include <array>
#include <cstdint>

#include "reactor/base/bytes.h"

namespace pelton::storage {
namespace {

using Sha256Digest = std::array<uint8_t, SHA256_DIGEST_LENGTH>;

Sha256Digest hmac_sha256(Bytes key, std::string_view text) {
  Sha256Digest digest{};
  HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), as_bytes(text).data(), text.size(), digest.data(),
       nullptr);
  return digest;
}

std::string digest_hex(const Sha256Digest& digest) {
  std::string text;
  for (uint8_t byte : digest) text += fmt::format("{:02x}", byte);
  return text;
}

}  // namespace

void sign_s3_request(S3Request& request, const S3Credentials& credentials, std::string_view region, time_t now) {
  std::tm parts{};
  std::string timestamp(32, '\0');
  timestamp.resize(std::strftime(timestamp.data(), timestamp.size(), "%Y%m%dT%H%M%SZ", ::gmtime_r(&now, &parts)));
  request.headers["x-amz-date"] = timestamp;
  request.headers["x-amz-content-sha256"] = request.payload_hash;
  if (!credentials.session_token.empty()) request.headers["x-amz-security-token"] = credentials.session_token;

  std::string names;
  std::string lines;
  for (const auto& [name, value] : request.headers) {
    names += names.empty() ? name : ";" + name;
    lines += fmt::format("{}:{}\n", name, value);
  }
  std::string canonical = fmt::format("{}\n{}\n{}\n{}\n{}\n{}", request.method, request.path, request.query, lines,
                                      names, request.payload_hash);
  std::string date = timestamp.substr(0, 8);
  std::string scope = fmt::format("{}/{}/s3/aws4_request", date, region);
  Sha256Digest key = hmac_sha256(as_bytes("AWS4" + credentials.secret_key), date);
  key = hmac_sha256(hmac_sha256(hmac_sha256(key, region), "s3"), "aws4_request");
  std::string text = fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", timestamp, scope, sha256_hex(canonical));
  request.headers["authorization"] =
      fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}", credentials.access_key, scope,
                  names, digest_hex(hmac_sha256(key, text)));
}

std::string uri_encode(std::string_view text, std::string_view keep) {
  std::string encoded;
  for (char c : text) {
    bool alphanumeric = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9');
    if (alphanumeric || std::string_view("-._~").contains(c) || keep.contains(c)) {
      encoded += c;
    } else {
      encoded += fmt::format("%{:02X}", static_cast<uint8_t>(c));
    }
  }
  return encoded;
}

std::string sha256_hex(std::string_view text) {
  Sha256Digest digest{};
  SHA256(as_bytes(text).data(), text.size(), digest.data());
  return digest_hex(digest);
}

}  // namespace pelton::storage
