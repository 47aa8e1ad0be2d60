#include "client/net/sasl_authenticator.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "client/config/errors.h"
#include "proto/messages/error_code.h"
#include "proto/messages/sasl_authenticate.h"
#include "proto/messages/sasl_handshake.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail {
namespace {

// From this version on (Apache Kafka 1.0), the SASL messages travel in SaslAuthenticate requests.
constexpr int16_t kHandshakeVersion = 1;

// This is the initial client response of RFC 7628. The token's extensions override those of the configuration.
std::string bearer_message(const OAuthToken& token, std::map<std::string, std::string> extensions) {
  for (const auto& [name, value] : token.extensions) extensions[name] = value;
  std::string message = "n,,\001auth=Bearer " + token.value + '\001';
  for (const auto& [name, value] : extensions) message += fmt::format("{}={}\001", name, value);
  return message + '\001';
}

// Names a common mistake in a rejected password, without quoting any of it.
std::string_view password_hint(std::string_view password) {
  constexpr std::string_view kBlanks = " \t\r\n";
  if (password.empty()) return "";
  if (kBlanks.contains(password.back())) return "; the password has trailing whitespace, which counts as part of it";
  if (kBlanks.contains(password.front())) return "; the password has leading whitespace, which counts as part of it";
  if (password.find_first_of("\t\n\r\f") != std::string_view::npos) {
    return "; the password has a control character, possibly from a backslash in a properties file";
  }
  const bool is_quoted = password.front() == password.back() && (password.back() == '"' || password.back() == '\'');
  return is_quoted ? "; the password is in quotes, which count as part of it" : "";
}

}  // namespace

void SaslAuthenticator::authenticate(Connection& connection) {
  connection_ = &connection;
  Expected<int16_t> handshake = connection.version<proto::SaslHandshakeRequest>(kHandshakeVersion);
  if (!handshake || *handshake != kHandshakeVersion || !connection.version<proto::SaslAuthenticateRequest>()) {
    return fail(
        "the broker does not support SaslHandshake version 1 and SaslAuthenticate; if the listener does not use SASL, "
        "set security.protocol to PLAINTEXT or SSL");
  }
  if (config_.mechanism == SaslMechanism::kOAuthBearer) return credentials_.tokens.request(*this);
  send_handshake();
}

void SaslAuthenticator::cancel() {
  credentials_.tokens.cancel(*this);
  kerberos_.reset();
}

void SaslAuthenticator::on_kerberos_message(Expected<KerberosMessage> message) {
  if (!message) return fail(quote(message.error().message()), message.error().code());
  if (message->is_last) kerberos_.reset();
  send_message(Step::kKerberos, message->bytes);
}

void SaslAuthenticator::on_token(const Expected<OAuthToken>& token) {
  if (!token) return connection_->finish_authentication(token.error());
  token_ = *token;
  send_handshake();
}

void SaslAuthenticator::send_handshake() {
  connection_->send(proto::SaslHandshakeRequest{mechanism_name(config_.mechanism)}, kHandshakeVersion,
                    [this](Response& response) { on_handshake(response); });
}

void SaslAuthenticator::on_handshake(Response& response) {
  auto reply = response.decode<proto::SaslHandshakeResponse>();
  if (!reply) return;
  if (reply->error_code == 0) return send_first_message();
  if (reply->error_code == proto::wire(proto::ErrorCode::kUnsupportedSaslMechanism)) {
    return fail(fmt::format("the listener does not offer this mechanism; set sasl.mechanism to one of [{}]",
                            quote(fmt::format("{}", fmt::join(reply->mechanisms, ", ")))));
  }
  if (reply->error_code != proto::wire(proto::ErrorCode::kIllegalSaslState)) {
    return fail(broker_error(reply->error_code, "SaslHandshake").message());
  }
  if (!connection_->was_established()) {
    return fail("the listener does not use SASL (ILLEGAL_SASL_STATE); set security.protocol to PLAINTEXT or SSL");
  }
  // The credentials have not been rejected, so a new connection can log in.
  connection_->finish_authentication(
      {ErrorCode::kNetwork, connection_->endpoint().to_string() + " refused to start a re-authentication"});
}

void SaslAuthenticator::send_first_message() {
  if (config_.mechanism == SaslMechanism::kGssapi) {
    KerberosWaiter& waiter = *this;
    kerberos_.emplace(credentials_.loop, credentials_.config, connection_->endpoint().host, waiter);
    return;
  }
  if (config_.mechanism == SaslMechanism::kOAuthBearer) {
    return send_message(Step::kToken, bearer_message(token_, config_.extensions));
  }
  if (config_.mechanism == SaslMechanism::kPlain) {
    return send_message(Step::kPlain, '\0' + config_.username + '\0' + config_.password);
  }
  using proto::sasl::ScramHash;
  scram_.emplace(config_.mechanism == SaslMechanism::kScramSha256 ? ScramHash::kSha256 : ScramHash::kSha512,
                 config_.username, config_.password, proto::sasl::random_nonce(), config_.is_delegation_token);
  send_message(Step::kScramFirst, scram_->first_message());
}

void SaslAuthenticator::send_message(Step step, std::string_view message) {
  step_ = step;
  connection_->send(proto::SaslAuthenticateRequest{as_bytes(message)},
                    *connection_->version<proto::SaslAuthenticateRequest>(),
                    [this](Response& response) { on_response(response); });
}

void SaslAuthenticator::on_response(Response& response) {
  auto reply = response.decode<proto::SaslAuthenticateResponse>();
  if (!reply) return;
  // The login has failed, whatever follows the broker's explanation.
  if (step_ == Step::kTokenErrorAcknowledgement) return fail("the broker rejected the token: " + token_error_);
  if (reply->error_code == 0) return on_challenge(as_text(reply->auth_bytes), reply->session_lifetime_ms);
  credentials_.tokens.forget();
  if (config_.kerberos) config_.kerberos->distrust_tickets();
  std::string_view detail = reply->error_message.value_or("");
  std::string why = detail.empty() ? broker_error(reply->error_code, "").message() : quote(detail);
  if (config_.is_delegation_token) why += "; the delegation token may have expired";
  why += password_hint(config_.password);
  why += config_.backslash_hint;
  fail(why);
}

void SaslAuthenticator::on_challenge(std::string_view challenge, int64_t session_lifetime_ms) {
  if (kerberos_) return kerberos_->respond_to(challenge);
  if (step_ == Step::kScramFirst) {
    auto message = scram_->final_message(challenge, &credentials_.salted_password);
    return message ? send_message(Step::kScramFinal, *message) : fail(message.error());
  }
  if (step_ == Step::kScramFinal) {
    if (auto verified = scram_->verify(challenge); !verified) return fail(verified.error());
  } else if (step_ == Step::kToken && !challenge.empty()) {
    credentials_.tokens.forget();
    token_error_ = quote(challenge);
    return send_message(Step::kTokenErrorAcknowledgement, "\001");
  }
  connection_->finish_authentication({}, session_lifetime_ms);
}

void SaslAuthenticator::fail(std::string_view why, ErrorCode code) {
  std::string user = config_.username.empty() ? "" : fmt::format(" as \"{}\"", printable(config_.username));
  connection_->finish_authentication(
      {code, fmt::format("Cannot log in to {}{} with {}: {}", connection_->endpoint().to_string(), user,
                         mechanism_name(config_.mechanism), why)});
}

std::string SaslAuthenticator::quote(std::string_view text) const {
  constexpr size_t kMaxQuotedBytes = 512;
  // A short password can be a word of an ordinary message, and withholding that message would point to it.
  constexpr size_t kMinWithheldSecretBytes = 9;
  const std::string& secret = config_.mechanism == SaslMechanism::kOAuthBearer ? token_.value : config_.password;
  if (secret.size() >= kMinWithheldSecretBytes && text.contains(secret)) {
    return "(the broker's message is withheld, because it repeats the secret)";
  }
  return printable(text.substr(0, kMaxQuotedBytes)) + (text.size() > kMaxQuotedBytes ? "..." : "");
}

}  // namespace pelton::client::detail
