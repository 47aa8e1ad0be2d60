// TokenSource: the OAUTHBEARER token that the connections of one client share.
//
// It belongs to the loop thread. The callback runs on a short-lived thread, because it may block. The loop checks for
// the result with a timer, so that thread never touches the loop.
#pragma once

#include <pthread.h>

#include <atomic>
#include <cstdint>
#include <optional>
#include <vector>

#include "client/config/client_config.h"
#include "pelton/oauth.h"
#include "reactor/core/loop.h"

namespace pelton::client::detail {

class TokenWaiter {
 public:
  virtual ~TokenWaiter() = default;
  virtual void on_token(const Expected<OAuthToken>& token) = 0;
};

class TokenSource {
 public:
  // `config` must outlive the source.
  TokenSource(Loop& loop, const ClientConfig& config) : loop_(loop), config_(config) {}
  TokenSource(const TokenSource&) = delete;
  TokenSource& operator=(const TokenSource&) = delete;
  // Waits for a call of the callback that is in progress.
  ~TokenSource();

  // Calls the waiter once, unless it is cancelled. If a valid token is cached, that happens inside this call.
  void request(TokenWaiter& waiter);
  void cancel(TokenWaiter& waiter) { std::erase(waiters_, &waiter); }
  // Drops the cached token, because a broker has rejected it.
  void forget();
  // Ends the refreshes. The waiters must have been cancelled.
  void stop();

 private:
  static void* run_callback(void* self);
  void start_call();
  void check_call();
  void accept(const Expected<OAuthToken>& token);
  void notify(const Expected<OAuthToken>& token);
  [[nodiscard]] bool has_valid_token() const { return cached_ && cached_->expires_at_ms > loop_.wall_ms(); }

  Loop& loop_;
  const ClientConfig& config_;
  std::vector<TokenWaiter*> waiters_;  // A connection has at most one entry.
  std::optional<OAuthToken> cached_;
  int32_t failures_ = 0;

  std::optional<pthread_t> thread_;
  uint64_t call_started_ns_ = 0;
  std::atomic<bool> call_ended_{false};
  Expected<OAuthToken> result_ = Error();  // The thread owns it until it sets call_ended_.

  Timer check_timer_ = Timer::bind<&TokenSource::check_call>(this);
  Timer refresh_timer_ = Timer::bind<&TokenSource::start_call>(this);
};

}  // namespace pelton::client::detail
