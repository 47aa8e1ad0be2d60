// Authenticator: the SASL state machine of one connection, including re-authentication (KIP-368).
//
// A connection on a SASL listener owns one, and shows it every frame first. The authenticator handles one request at a
// time. A failure is audited and counted at once; after a delay the client gets the response, if the protocol has one,
// and the connection ends.
//
// A re-authentication has the frame limit of a login but no deadline, because its responses may wait behind a long
// poll.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "broker/core/request/request.h"
#include "broker/network/net/api_handler.h"
#include "broker/security/sasl/sasl_listeners.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker {

class Connection;

// The state of an authenticated connection beside its ConnectionInfo. It migrates with the connection.
struct SaslSession {
  std::optional<uint64_t> expires_ns;
  std::optional<uint64_t> reauthenticated_ns;  // The start of the last re-authentication.
};

class Authenticator {
 public:
  enum class Verdict : uint8_t {
    kServe,    // The request goes to its handler.
    kLogin,    // The request goes to handle().
    kRefused,  // The connection is ending.
  };

  // A connection whose `info` names a mechanism has authenticated on another shard, and continues `session`.
  Authenticator(Connection& connection, BrokerShard& here, ConnectionInfo& info, const SaslSession& session);

  // Decides about a request by its API alone, before anything of its body is decoded.
  [[nodiscard]] Verdict admit(proto::ApiKey api);
  // Responds to a request that admit() claimed, or to a raw token, now or later.
  void handle(Request& request, const ApiHandler& handler);
  // Fails the login because of a frame that gets no response. `why` is a literal for the broker's log.
  void refuse(const char* why);
  // Stops for good, and finishes the pending request without a response.
  void abort();

  [[nodiscard]] bool has_logged_in() const { return !info_.sasl_mechanism.empty(); }
  // Returns whether a login or re-authentication is unfinished.
  [[nodiscard]] bool in_progress() const { return state_ != State::kAuthenticated; }
  // After SaslHandshake version 0, a frame holds a token without a request header.
  [[nodiscard]] bool expects_raw_token() const { return state_ == State::kRawToken; }
  // While this is true, the connection must not show it another frame.
  [[nodiscard]] bool is_busy() const { return pending_ != nullptr || state_ == State::kFailed; }
  [[nodiscard]] bool is_checking_token() const { return pending_ != nullptr && state_ != State::kFailed; }
  [[nodiscard]] const SaslSession& session() const { return session_; }

 private:
  enum class State : uint8_t {
    kVersionsOrHandshake,
    kHandshake,
    kToken,
    kRawToken,
    kChangedMechanism,  // Apache Kafka accepts such a handshake, and closes the connection at the next frame.
    kAuthenticated,
    kFailed,
  };
  using Respond = std::move_only_function<void(Request& request)>;

  [[nodiscard]] Verdict admit_in_session(proto::ApiKey api);
  void on_api_versions(Request& request, const ApiHandler& handler);
  void on_handshake(Request& request);
  void on_token(Request& request);
  void on_step(const sasl::Step& step);
  [[nodiscard]] int64_t begin_session(const sasl::Step& step);
  void respond_with_token(std::string_view token, int64_t lifetime_ms);
  void reject_token(std::string_view user, std::string_view reason, std::string message);
  void fail(std::string_view user, std::string_view reason, Respond respond, const char* why = nullptr);
  void record_failure(std::string_view user, std::string_view reason);
  void on_failure_delay();
  void on_deadline();

  Connection& connection_;
  BrokerShard& here_;
  ConnectionInfo& info_;
  SaslSession session_;
  State state_;
  Request* pending_ = nullptr;  // It waits for the mechanism or for the failure delay.
  std::string mechanism_;       // The name that the client sent in its last handshake.
  int64_t max_session_ms_ = 0;
  std::shared_ptr<const sasl::ListenerSasl> settings_;  // It keeps the mechanism of exchange_ alive.
  std::unique_ptr<sasl::Exchange> exchange_;
  // OAUTHBEARER reports a failure as a challenge first. The failure also counts if the client leaves at that point.
  std::optional<sasl::Step> announced_failure_;
  Respond failure_response_;
  const char* failure_log_ = nullptr;
  Timer deadline_;  // It limits the first login only. A re-authentication may wait behind a long request.
  Timer failure_delay_;
};

}  // namespace pelton::broker
