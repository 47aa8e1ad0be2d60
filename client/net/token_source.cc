#include "client/net/token_source.h"

#include <fmt/format.h>

#include <algorithm>
#include <csignal>
#include <string>
#include <utility>

#include "reactor/base/duration.h"
#include "reactor/base/result.h"

namespace pelton::client::detail {
namespace {

// This limits the calls of a callback that fails, or that keeps returning a token that is about to expire.
constexpr int64_t kMinRefreshIntervalMs = 100;
constexpr int64_t kMaxRefreshBackoffMs = 10'000;

Error token_error(std::string_view why) {
  return {ErrorCode::kAuthentication, fmt::format("Cannot get an OAUTHBEARER token: {}", why)};
}

Expected<OAuthToken> validated(Expected<OAuthToken> token, int64_t wall_ms) {
  if (!token) return token_error(token.error().message());
  if (token->value.empty()) return token_error("the token is empty");
  if (!std::ranges::all_of(token->value, [](char c) { return c > ' ' && c <= '~'; })) {
    return token_error("the token contains a space or a character that is not printable ASCII");
  }
  if (token->expires_at_ms != 0 && token->expires_at_ms <= wall_ms) {
    return token_error("the token has expired; check the clock, and that expires_at_ms counts milliseconds since 1970");
  }
  for (const auto& [name, value] : token->extensions) {
    if (!is_valid_extension(name, value)) return token_error("the token has an invalid SASL extension");
  }
  return token;
}

}  // namespace

TokenSource::~TokenSource() {
  if (thread_) pthread_join(*thread_, nullptr);
}

void TokenSource::request(TokenWaiter& waiter) {
  if (has_valid_token()) return waiter.on_token(*cached_);
  waiters_.push_back(&waiter);
  start_call();
}

void TokenSource::forget() {
  cached_.reset();
  loop_.timers().cancel(refresh_timer_);
}

void TokenSource::stop() {
  forget();
  loop_.timers().cancel(check_timer_);
}

void* TokenSource::run_callback(void* self) {
  auto& source = *static_cast<TokenSource*>(self);
  try {
    source.result_ = source.config_.sasl->token_callback();
  } catch (...) {
    // The text of an exception, for example from an HTTP client, may contain a secret.
    source.result_ = Error(ErrorCode::kAuthentication, "token_callback threw an exception");
  }
  source.call_ended_ = true;
  return nullptr;
}

void TokenSource::start_call() {
  if (thread_) return;
  loop_.timers().cancel(refresh_timer_);
  call_ended_ = false;
  call_started_ns_ = loop_.now_ns();
  sigset_t all;
  sigset_t previous;
  sigfillset(&all);
  pthread_sigmask(SIG_SETMASK, &all, &previous);
  pthread_t thread{};
  int error = pthread_create(&thread, nullptr, &TokenSource::run_callback, this);
  pthread_sigmask(SIG_SETMASK, &previous, nullptr);
  if (error != 0) return accept(token_error("cannot create a thread: " + pelton::to_string(SysError{error})));
  thread_ = thread;
  loop_.timers().start(check_timer_, loop_.now_ns() + ns_of_ms(1));
}

void TokenSource::check_call() {
  if (call_ended_) {
    pthread_join(*std::exchange(thread_, std::nullopt), nullptr);
    return accept(validated(std::exchange(result_, Error()), loop_.wall_ms()));
  }
  // Checking adds at most 1/8 to the duration of the call.
  uint64_t elapsed_ns = loop_.now_ns() - call_started_ns_;
  loop_.timers().start(check_timer_, loop_.now_ns() + std::clamp(elapsed_ns / 8, ns_of_ms(1), ns_of_ms(100)));
  // The logins fail with the cause before their connections time out. A late token still serves later logins.
  int64_t limit_ms = std::min(config_.connection_setup_timeout_ms, config_.request_timeout_ms / 2);
  if (elapsed_ns < ns_of_ms(limit_ms) || waiters_.empty()) return;
  notify(token_error(
      fmt::format("the token endpoint, token_callback or the token file has not returned one within {} ms", limit_ms)));
}

void TokenSource::accept(const Expected<OAuthToken>& token) {
  if (token) {
    failures_ = 0;
    cached_ = *token;
  }
  if (has_valid_token()) {
    uint64_t wait_ns = ns_of_ms(cached_->expires_at_ms - loop_.wall_ms()) / 4 * 3;
    if (!token) {
      config_.log(LogLevel::kWarn, token.error().message() + "; the client keeps its current token and tries again");
      wait_ns = backoff_ns(kMinRefreshIntervalMs, kMaxRefreshBackoffMs, failures_, loop_.io().random());
      failures_ = std::min(failures_ + 1, 64);
    }
    loop_.timers().start(refresh_timer_, loop_.now_ns() + std::max(wait_ns, ns_of_ms(kMinRefreshIntervalMs)));
  }
  notify(token);
}

void TokenSource::notify(const Expected<OAuthToken>& token) {
  for (TokenWaiter* waiter : std::exchange(waiters_, {})) waiter->on_token(token);
}

}  // namespace pelton::client::detail
