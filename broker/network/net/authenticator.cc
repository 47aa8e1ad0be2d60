#include "broker/network/net/authenticator.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "broker/core/shard/broker_shard.h"
#include "broker/network/net/connection.h"
#include "broker/network/net/connection_set.h"
#include "broker/security/auth/audit.h"
#include "broker/security/sasl/sasl_shard.h"
#include "proto/messages/api_versions.h"
#include "proto/messages/sasl_authenticate.h"
#include "proto/messages/sasl_handshake.h"
#include "reactor/base/duration.h"

namespace pelton::broker {
namespace {

// Tokens and names are decoded as views into the frame, so login requests need almost no memory.
constexpr size_t kMaxLoginDecodedBytes = 16 * 1024;
constexpr size_t kMaxLoginElements = 64;
// A registered mechanism name has at most 20 characters (RFC 4422). The audit log shows this much of other names.
constexpr size_t kMaxMechanismName = 64;
// Apache Kafka starts at most one re-authentication of a connection in this time.
constexpr uint64_t kReauthenticationIntervalNs = 1'000'000'000;

void respond_to_handshake(Request& request, proto::ErrorCode error, const sasl::ListenerSasl* settings) {
  std::vector<std::string_view> names;
  if (settings != nullptr) {
    for (const sasl::EnabledMechanism& each : settings->mechanisms) names.emplace_back(each.name);
  }
  request.respond(proto::SaslHandshakeResponse{.error_code = static_cast<int16_t>(error), .mechanisms = names});
}

// The error code of an ApiVersions response follows the size and the correlation id, in every version.
bool api_versions_succeeded(const Reply& reply) {
  return !reply.empty() && load_be<int16_t>(reply.bytes().data() + proto::kFrameSizeBytes + sizeof(int32_t)) == 0;
}

}  // namespace

Authenticator::Authenticator(Connection& connection, BrokerShard& here, ConnectionInfo& info,
                             const SaslSession& session)
    : connection_(connection),
      here_(here),
      info_(info),
      session_(session),
      state_(has_logged_in() ? State::kAuthenticated : State::kVersionsOrHandshake),
      deadline_(Timer::bind<&Authenticator::on_deadline>(this)),
      failure_delay_(Timer::bind<&Authenticator::on_failure_delay>(this)) {
  if (has_logged_in() || here.config.sasl_timeout_ms <= 0) return;
  here.start_timer(deadline_, ns_of_ms(here.config.sasl_timeout_ms));
}

// ---------------------------------------------------------------- requests

Authenticator::Verdict Authenticator::admit(proto::ApiKey api) {
  using enum proto::ApiKey;
  switch (state_) {
    case State::kAuthenticated:
      return admit_in_session(api);
    case State::kVersionsOrHandshake:
    case State::kHandshake:
      if (api == kSaslHandshake || (api == kApiVersions && state_ == State::kVersionsOrHandshake)) {
        return Verdict::kLogin;
      }
      refuse(api == kApiVersions ? "the client repeated ApiVersions before the SASL handshake; upgrade the client"
             : api == kSaslAuthenticate
                 ? "the client sent SaslAuthenticate before the SASL handshake; enable its handshake"
                 : "the client sent a request before the SASL handshake; check its security.protocol");
      break;
    case State::kToken:
    case State::kRawToken:
      if (api == kSaslAuthenticate || api == kSaslHandshake || api == kApiVersions) return Verdict::kLogin;
      refuse("the client sent another request during SASL authentication");
      break;
    case State::kChangedMechanism:
      refuse("the client changed its SASL mechanism during re-authentication");
      break;
    case State::kFailed:
      break;
  }
  return Verdict::kRefused;
}

// A SASL request that starts no re-authentication goes to its handler, which responds with ILLEGAL_SASL_STATE.
Authenticator::Verdict Authenticator::admit_in_session(proto::ApiKey api) {
  if (!session_.expires_ns) return Verdict::kServe;
  const uint64_t now_ns = here_.shard.loop().now_ns();
  const bool too_soon =
      session_.reauthenticated_ns && now_ns < *session_.reauthenticated_ns + kReauthenticationIntervalNs;
  if (api == proto::ApiKey::kSaslHandshake && !too_soon) {
    session_.reauthenticated_ns = now_ns;
    state_ = State::kHandshake;
    return Verdict::kLogin;
  }
  if (now_ns <= *session_.expires_ns) return Verdict::kServe;
  state_ = State::kFailed;
  connection_.end_soon(CloseReason::kSessionExpired,
                       "its SASL session has expired, and the client did not re-authenticate; see "
                       "connections.max.reauth.ms and the lifetime of its token, and upgrade a client from before "
                       "Kafka 2.2 or librdkafka 2.2, which cannot re-authenticate");
  return Verdict::kRefused;
}

void Authenticator::handle(Request& request, const ApiHandler& handler) {
  request.arena().set_limit(kMaxLoginDecodedBytes);
  request.arena().set_element_limit(kMaxLoginElements);
  if (request.api_key() == proto::ApiKey::kApiVersions) return on_api_versions(request, handler);
  if (request.api_key() == proto::ApiKey::kSaslHandshake) return on_handshake(request);
  on_token(request);
}

void Authenticator::on_api_versions(Request& request, const ApiHandler& handler) {
  if (state_ == State::kToken) {
    pending_ = &request;
    return fail({}, "the client sent ApiVersions during SASL authentication", [](Request& refused) {
      proto::ApiVersionsResponse response;
      response.error_code = static_cast<int16_t>(proto::ErrorCode::kIllegalSaslState);
      const bool known = refused.version() <= proto::ApiVersionsResponse::kMaxVersion;
      refused.respond_as(response, known ? refused.version() : int16_t{0});
    });
  }
  handler.handle(here_, request);
  // After an error the client may try again, usually in a lower version.
  if (api_versions_succeeded(request.reply())) state_ = State::kHandshake;
}

void Authenticator::on_handshake(Request& request) {
  const auto* asked = request.decode<proto::SaslHandshakeRequest>();
  if (asked == nullptr) return refuse("the client sent a malformed SaslHandshake request");
  if (state_ == State::kToken) {
    pending_ = &request;
    return fail({}, "the client sent a second SaslHandshake during SASL authentication",
                [](Request& refused) { respond_to_handshake(refused, proto::ErrorCode::kIllegalSaslState, nullptr); });
  }
  mechanism_ = asked->mechanism.substr(0, kMaxMechanismName);
  settings_ = connection_.set().sasl().find(info_.listener);
  std::span<const sasl::EnabledMechanism> enabled;
  if (settings_ != nullptr) enabled = settings_->mechanisms;
  const auto chosen = std::ranges::find(enabled, asked->mechanism, &sasl::EnabledMechanism::name);
  if (chosen == enabled.end()) {
    pending_ = &request;
    return fail({}, "the mechanism is not in sasl.enabled.mechanisms", [this](Request& refused) {
      respond_to_handshake(refused, proto::ErrorCode::kUnsupportedSaslMechanism, settings_.get());
    });
  }
  if (has_logged_in() && mechanism_ != info_.sasl_mechanism) {
    state_ = State::kChangedMechanism;
  } else {
    state_ = request.version() == 0 ? State::kRawToken : State::kToken;
    max_session_ms_ = chosen->max_session_ms;
    exchange_ = chosen->mechanism->start(here_, info_);
  }
  respond_to_handshake(request, proto::ErrorCode::kNone, settings_.get());
}

void Authenticator::on_token(Request& request) {
  Bytes token = request.body();
  if (state_ == State::kToken) {
    const auto* asked = request.decode<proto::SaslAuthenticateRequest>();
    if (asked == nullptr) return refuse("the client sent a malformed SaslAuthenticate request");
    token = asked->auth_bytes;
  }
  pending_ = &request;
  exchange_->step(token, [this](const sasl::Step& step) { on_step(step); });
}

void Authenticator::on_step(const sasl::Step& step) {
  if (step.kind == sasl::Step::Kind::kFailure) return reject_token(step.user, step.reason, step.message);
  if (step.kind == sasl::Step::Kind::kChallenge) {
    if (!step.reason.empty()) announced_failure_ = step;
    return respond_with_token(step.token, 0);
  }
  if (has_logged_in() && "User:" + step.user != info_.principal) {
    // The wording is Apache Kafka's, because clients show it to their users.
    return reject_token(step.user, "the client changed its principal during re-authentication",
                        fmt::format("Cannot change principals during re-authentication from User.{}: User.{}",
                                    info_.principal.substr(info_.principal.find(':') + 1), step.user));
  }
  // Other shards read info_, so its flag cannot follow such a change.
  if (has_logged_in() && step.token_owner.empty() == info_.delegation_token) {
    return reject_token(step.user, "the client changed between a password and a delegation token",
                        "Cannot change between a password and a delegation token during re-authentication");
  }
  const int64_t lifetime_ms = begin_session(step);
  if (state_ == State::kRawToken && !step.has_token) {
    std::exchange(pending_, nullptr)->respond_nothing();
  } else {
    respond_with_token(step.token, lifetime_ms);
  }
  state_ = State::kAuthenticated;
  exchange_.reset();
  settings_.reset();
}

// Returns the lifetime of the session, which is 0 if it has no limit.
int64_t Authenticator::begin_session(const sasl::Step& step) {
  Loop& loop = here_.shard.loop();
  if (has_logged_in()) {
    ++here_.counters.reauthentications;  // Other shards may be reading info_, which stays as it is.
  } else {
    ++here_.counters.logins;
    info_.principal = "User:" + step.user;
    info_.sasl_mechanism = mechanism_;
    info_.delegation_token = !step.token_owner.empty();
    loop.timers().cancel(deadline_);
  }
  std::optional<int64_t> lifetime_ms;
  if (max_session_ms_ > 0) lifetime_ms = max_session_ms_;
  if (step.expires_ms) {
    const int64_t now_ms = loop.wall_ms();
    lifetime_ms = std::min(lifetime_ms.value_or(INT64_MAX), std::max(*step.expires_ms, now_ms) - now_ms);
  }
  session_.expires_ns = lifetime_ms.transform([&](int64_t ms) { return loop.now_ns() + ns_of_ms(ms); });
  return lifetime_ms.value_or(0);
}

void Authenticator::respond_with_token(std::string_view token, int64_t lifetime_ms) {
  Request& request = *std::exchange(pending_, nullptr);
  if (state_ == State::kRawToken) return request.respond_raw(as_bytes(token));
  request.respond(proto::SaslAuthenticateResponse{.auth_bytes = as_bytes(token), .session_lifetime_ms = lifetime_ms});
}

// ---------------------------------------------------------------- failures

void Authenticator::reject_token(std::string_view user, std::string_view reason, std::string message) {
  // Raw tokens have no way to report an error, and sasl::temporary_failure() has no message.
  if (state_ == State::kRawToken || message.empty()) return fail(user, reason, &Request::respond_nothing);
  fail(user, reason, [message = std::move(message)](Request& refused) {
    refused.respond(proto::SaslAuthenticateResponse{
        .error_code = static_cast<int16_t>(proto::ErrorCode::kSaslAuthenticationFailed), .error_message = message});
  });
}

void Authenticator::refuse(const char* why) {
  if (state_ != State::kFailed) fail({}, why, nullptr, why);
}

void Authenticator::fail(std::string_view user, std::string_view reason, Respond respond, const char* why) {
  record_failure(user, reason);
  state_ = State::kFailed;
  exchange_.reset();
  failure_response_ = std::move(respond);
  failure_log_ = why != nullptr ? why : "SASL authentication failed; the audit log has the reason";
  Loop& loop = here_.shard.loop();
  loop.timers().cancel(deadline_);
  loop.timers().start(failure_delay_, loop.now_ns() + ns_of_ms(here_.config.sasl_failure_delay_ms));
  if (pending_ != nullptr) pending_->begin_wait({WaitCause::kIntended});
}

void Authenticator::record_failure(std::string_view user, std::string_view reason) {
  ++here_.counters.failed_logins;
  audit_failed_login(here_, info_, mechanism_, user, reason);
  announced_failure_.reset();
}

void Authenticator::on_failure_delay() {
  connection_.end_soon(CloseReason::kAuthentication, failure_log_);
  if (pending_ != nullptr) failure_response_(*std::exchange(pending_, nullptr));
}

void Authenticator::on_deadline() {
  // A client that never sent a handshake, such as a health check, has not tried to log in.
  if (!mechanism_.empty() && !announced_failure_) {
    record_failure({}, "the login did not finish within pelton.sasl.timeout.ms");
  }
  connection_.close(CloseReason::kAuthentication, "timed out waiting for SASL authentication (pelton.sasl.timeout.ms)");
}

void Authenticator::abort() {
  if (announced_failure_) record_failure(announced_failure_->user, announced_failure_->reason);
  state_ = State::kFailed;
  exchange_.reset();
  for (Timer* timer : {&deadline_, &failure_delay_}) here_.shard.loop().timers().cancel(*timer);
  if (pending_ != nullptr) std::exchange(pending_, nullptr)->respond_nothing();
}

}  // namespace pelton::broker
