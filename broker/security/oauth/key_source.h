// Keeps a key set current, by loading it again and again on a thread of its own.
//
// A failed load leaves the previous keys in use and is retried with exponential backoff. The mechanism of one listener
// owns the source, and any thread may call it. Shards call only the functions that take no lock.
#pragma once

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <thread>
#include <utility>

#include "broker/security/oauth/key_set.h"
#include "reactor/base/result.h"

namespace pelton::broker::oauth {

class KeySource {
 public:
  struct Options {
    std::string name;  // The file or URL, for the log.
    // Returns the text of the key set. It must return promptly after a stop request.
    std::function<Result<std::string, std::string>(const std::stop_token&)> read;
    std::chrono::milliseconds refresh{0};
    std::chrono::milliseconds request_interval{0};  // The minimum time between two loads for request_refresh().
    std::chrono::milliseconds backoff{0};
    std::chrono::milliseconds max_backoff{0};
  };

  struct Current {
    std::shared_ptr<const KeySet> keys;  // It is null until a load has succeeded.
    uint64_t version = 0;
  };

  explicit KeySource(Options options) : options_(std::move(options)) {}

  // Loads the keys on the calling thread. It may be called only before start().
  Result<void, std::string> load(const std::stop_token& stop = {});
  // Starts the thread, which begins with a load. The destructor stops it.
  Result<void, std::string> start();

  [[nodiscard]] Current current() const;
  // Requests a load that starts after this call, and returns its number. Requests that wait share one load.
  uint64_t request_refresh();

  // These two take no lock. A load changes the version, if its keys are new, before it counts as finished.
  [[nodiscard]] bool has_finished(uint64_t load_number) const { return loads_finished_ >= load_number; }
  [[nodiscard]] uint64_t version() const { return version_; }

 private:
  using Clock = std::chrono::steady_clock;

  void run(const std::stop_token& stop);
  // Waits until `due`, or for a request that the rate limit allows.
  void wait_for_next_load(const std::stop_token& stop, Clock::time_point due);

  const Options options_;
  std::atomic<uint64_t> version_{0};
  std::atomic<uint64_t> loads_finished_{0};

  // Only the loading thread uses these.
  std::optional<std::string> text_;
  Clock::time_point next_request_allowed_;

  // The mutex guards the members after it, and is never held during a load.
  mutable std::mutex mutex_;
  std::condition_variable_any requested_changed_;
  std::shared_ptr<const KeySet> keys_;
  uint64_t loads_started_ = 0;
  bool requested_ = false;

  std::jthread thread_;  // It is the last member, so that it ends before the others are destroyed.
};

}  // namespace pelton::broker::oauth
