// SaslAuthenticator: the client's side of SaslHandshake and SaslAuthenticate, for one connection.
//
// It belongs to the loop thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "client/config/client_config.h"
#include "client/net/connection.h"
#include "client/net/kerberos_exchange.h"
#include "client/net/token_source.h"
#include "proto/sasl/scram.h"

namespace pelton::client::detail {

// The state that the logins of all connections of one client share.
struct SaslCredentials {
  SaslCredentials(Loop& its_loop, const ClientConfig& its_config)
      : loop(its_loop), config(its_config), tokens(loop, config) {}
  Loop& loop;
  const ClientConfig& config;
  TokenSource tokens;
  proto::sasl::SaltedPassword salted_password;  // With it, PBKDF2 runs once and not for every login.
};

class SaslAuthenticator final : public Authenticator, private TokenWaiter, private KerberosWaiter {
 public:
  // `config` and `credentials` must outlive the authenticator.
  SaslAuthenticator(const SaslConfig& config, SaslCredentials& credentials)
      : config_(config), credentials_(credentials) {}

  void authenticate(Connection& connection) override;
  void cancel() override;

 private:
  // Each value names the message that the broker is responding to.
  enum class Step { kPlain, kScramFirst, kScramFinal, kToken, kTokenErrorAcknowledgement, kKerberos };

  void on_token(const Expected<OAuthToken>& token) override;
  void on_kerberos_message(Expected<KerberosMessage> message) override;
  void send_handshake();
  void on_handshake(Response& response);
  void send_first_message();
  void send_message(Step step, std::string_view message);
  void on_response(Response& response);
  void on_challenge(std::string_view challenge, int64_t session_lifetime_ms);
  void fail(std::string_view why, ErrorCode code = ErrorCode::kAuthentication);
  // Makes text from the broker safe for an error message.
  [[nodiscard]] std::string quote(std::string_view text) const;

  const SaslConfig& config_;
  SaslCredentials& credentials_;
  Connection* connection_ = nullptr;
  Step step_ = Step::kPlain;
  std::optional<proto::sasl::ScramClient> scram_;
  std::optional<KerberosExchange> kerberos_;  // It exists until it has delivered its last message.
  OAuthToken token_;
  std::string token_error_;  // The broker's explanation for rejecting the token.
};

}  // namespace pelton::client::detail
