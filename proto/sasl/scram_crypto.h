// The cryptographic functions of SCRAM (RFC 5802). Strings hold raw bytes. Any thread may call these functions.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace pelton::proto::sasl {

// The values 1 and 2 are the mechanism numbers of the Kafka protocol. Kafka has no SCRAM-SHA-1, but the test vector of
// RFC 5802 uses it.
enum class ScramHash : int8_t { kSha1 = -1, kSha256 = 1, kSha512 = 2 };

// Kafka accepts credentials with this range of iterations.
inline constexpr int32_t kMinScramIterations = 4'096;
inline constexpr int32_t kMaxScramIterations = 16'384;

// These two functions know only Kafka's mechanisms, SCRAM-SHA-256 and SCRAM-SHA-512.
std::optional<ScramHash> scram_hash_named(std::string_view mechanism);
std::optional<ScramHash> scram_hash_numbered(int8_t mechanism);
std::string_view mechanism_name(ScramHash hash);

size_t digest_size(ScramHash hash);
std::string digest(ScramHash hash, std::string_view data);
std::string hmac(ScramHash hash, std::string_view key, std::string_view data);
// Runs PBKDF2, which takes milliseconds. As in Kafka, the password is not normalized. `iterations` must be positive.
std::string salt_password(ScramHash hash, std::string_view password, std::string_view salt, int32_t iterations);

// The running time depends only on the lengths.
bool secrets_equal(std::string_view a, std::string_view b);
std::string random_bytes(size_t count);
// Returns a salt in the form that Kafka's tools use: 130 bits as a number in base 36. `entropy` has at least 17 bytes.
std::string java_style_salt(std::string_view entropy);

// What a server stores for one user and mechanism. It does not suffice to log in.
struct ScramCredential {
  std::string salt;
  std::string stored_key;
  std::string server_key;
  int32_t iterations = 0;
};

std::string client_key(ScramHash hash, std::string_view salted_password);
ScramCredential make_credential(ScramHash hash, std::string_view salted_password, std::string_view salt,
                                int32_t iterations);

}  // namespace pelton::proto::sasl
