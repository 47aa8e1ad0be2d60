// The messages and proofs of SCRAM (RFC 5802) for both sides, without channel binding.
//
// The caller supplies the nonces, so everything but random_nonce() is a pure function of its input. An error is a
// clause for a log, and never quotes a message.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "proto/sasl/scram_crypto.h"
#include "reactor/base/result.h"

namespace pelton::proto::sasl {

// Returns 192 random bits as text that is valid in a nonce.
std::string random_nonce();

// The last result of PBKDF2 for one password and hash. It saves the work of later logins.
struct SaltedPassword {
  std::string salt;
  int32_t iterations = 0;
  std::string value;
};

// The client's side of one authentication.
class ScramClient {
 public:
  ScramClient(ScramHash hash, std::string_view user, std::string password, std::string nonce,
              bool is_delegation_token = false);

  [[nodiscard]] std::string first_message() const;
  // Returns the client-final message. It rejects iteration counts outside Kafka's range, and runs PBKDF2 unless
  // `cache` has the result.
  Result<std::string, std::string> final_message(std::string_view server_first, SaltedPassword* cache = nullptr);
  // Succeeds only if the server has proved that it has the user's credential.
  [[nodiscard]] Result<void, std::string> verify(std::string_view server_final) const;

 private:
  ScramHash hash_;
  std::string password_;
  std::string nonce_;
  std::string first_bare_;
  std::string server_signature_;  // It is empty until final_message() has succeeded.
};

struct ScramClientFirst {
  std::string user;
  std::string authorization_id;  // It is empty if the client sent none.
  std::string nonce;
  bool token_authentication = false;  // The extension tokenauth=true marks `user` as a delegation token.
  std::string header;                 // The GS2 header, for example "n,,".
  std::string bare;                   // The message after the header.
};

Result<ScramClientFirst, std::string> parse_client_first(std::string_view message);

// The server's side of one authentication, from the point at which it has found the user's credential.
class ScramServer {
 public:
  ScramServer(ScramHash hash, ScramClientFirst first, ScramCredential credential, std::string_view nonce);

  [[nodiscard]] const ScramClientFirst& client_first() const { return first_; }
  [[nodiscard]] const ScramCredential& credential() const { return credential_; }
  [[nodiscard]] const std::string& first_message() const { return first_message_; }
  // Returns the server-final message if the client's proof is valid.
  [[nodiscard]] Result<std::string, std::string> final_message(std::string_view client_final) const;

 private:
  ScramHash hash_;
  ScramClientFirst first_;
  ScramCredential credential_;
  std::string nonce_;  // The client's part followed by the server's.
  std::string first_message_;
};

}  // namespace pelton::proto::sasl
