#include "broker/security/oauth/key_source.h"

#include <pthread.h>

#include <algorithm>
#include <system_error>

#include "reactor/base/backoff.h"
#include "reactor/base/log.h"

namespace pelton::broker::oauth {
namespace {

constexpr std::chrono::minutes kFailureLogInterval{1};

}  // namespace

Result<void, std::string> KeySource::load(const std::stop_token& stop) {
  Result<std::string, std::string> text = options_.read(stop);
  if (!text) return std::unexpected(std::move(text.error()));
  if (*text == text_) return {};
  Result<KeySet, std::string> parsed = parse_key_set(*text);
  if (!parsed) return std::unexpected(std::move(parsed.error()));
  // An empty set applies too, because it is how a provider revokes its last key.
  if (parsed->keys.empty()) {
    log_warn("The key set {} has no usable signing key ({} skipped), so every OAUTHBEARER login fails", options_.name,
             parsed->skipped);
  } else {
    log_info("Loaded the key set {}: {} signing keys, {} other entries skipped", options_.name, parsed->keys.size(),
             parsed->skipped);
  }
  text_ = std::move(*text);
  auto keys = std::make_shared<const KeySet>(std::move(*parsed));
  std::lock_guard lock(mutex_);
  keys_.swap(keys);
  ++version_;
  return {};
}

Result<void, std::string> KeySource::start() {
  try {
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
  } catch (const std::system_error& error) {
    return std::unexpected(std::string("a thread cannot be started: ") + error.what());
  }
  return {};
}

KeySource::Current KeySource::current() const {
  std::lock_guard lock(mutex_);
  return {.keys = keys_, .version = version_};
}

uint64_t KeySource::request_refresh() {
  std::lock_guard lock(mutex_);
  if (!std::exchange(requested_, true)) requested_changed_.notify_one();
  return loads_started_ + 1;
}

void KeySource::run(const std::stop_token& stop) {
  pthread_setname_np(pthread_self(), "pelton-jwks");
  Clock::time_point due = Clock::now();
  std::optional<Clock::time_point> failure_logged;  // It has a value while loads fail.
  std::chrono::milliseconds backoff{0};
  while (true) {
    wait_for_next_load(stop, due);
    if (stop.stop_requested()) return;
    Result<void, std::string> loaded = load(stop);
    if (stop.stop_requested()) return;
    ++loads_finished_;
    if (loaded) {
      if (std::exchange(failure_logged, std::nullopt)) log_info("The key set {} is available again", options_.name);
      backoff = {};
      due = Clock::now() + options_.refresh;
      continue;
    }
    if (!failure_logged || Clock::now() - *failure_logged >= kFailureLogInterval) {
      log_warn("Cannot load the key set {}: {}. {} until a retry succeeds", options_.name, loaded.error(),
               text_ ? "The previous keys stay in use" : "Every OAUTHBEARER login fails");
      failure_logged = Clock::now();
    }
    backoff = next_backoff(backoff, options_.backoff, options_.max_backoff);
    due = Clock::now() + backoff;
  }
}

void KeySource::wait_for_next_load(const std::stop_token& stop, Clock::time_point due) {
  std::unique_lock lock(mutex_);
  requested_changed_.wait_until(lock, stop, std::min(due, next_request_allowed_), [] { return false; });
  if (requested_changed_.wait_until(lock, stop, due, [this] { return requested_; }))
    next_request_allowed_ = Clock::now() + options_.request_interval;
  requested_ = false;
  ++loads_started_;
}

}  // namespace pelton::broker::oauth
