// Cached holds the result of an expensive read for any number of threads. Only get() starts a read, so the cluster
// receives no requests while nobody looks. A recent result is returned at once while the next one is being read.
#pragma once

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>

#include "pelton/error.h"

namespace pelton::cli::console {

template <class T>
class Cached {
 public:
  using Value = client::Expected<std::shared_ptr<const T>>;
  using Read = std::function<client::Expected<T>(const T* previous)>;

  explicit Cached(Read read) : read_(std::move(read)) {}

  Value get() {
    std::unique_lock lock(mutex_);
    finished_.wait(lock, [&] { return !outdated_; });
    if (!reading_ && Clock::now() >= due_) {
      reading_ = true;
      reader_ = std::jthread([this] { refresh(); });
    }
    finished_.wait(lock, [&] { return !reading_ || Clock::now() < due_ + kGrace; });
    return value_;
  }

  // Returns the result of the last read, however old, without waiting. It is null if that read has failed.
  std::shared_ptr<const T> peek() {
    const std::lock_guard lock(mutex_);
    return value_ ? *value_ : nullptr;
  }

  // Makes the next get() wait for a read that starts after this call. It does not wait itself, because a slow read
  // would make a change that has succeeded look like a timeout.
  void invalidate() {
    const std::lock_guard lock(mutex_);
    outdated_ = reading_;
    due_ = Clock::time_point::min();
  }

 private:
  using Clock = std::chrono::steady_clock;
  static constexpr Clock::duration kMinPause = std::chrono::milliseconds(1500);
  static constexpr Clock::duration kMaxPause = std::chrono::seconds(15);
  static constexpr Clock::duration kGrace = std::chrono::seconds(20);

  // The pause grows with the duration of a read, which limits the load on a large cluster.
  void refresh() {
    const auto started = Clock::now();
    client::Expected<T> read = read_(value_ ? value_->get() : nullptr);
    const std::lock_guard lock(mutex_);
    due_ = Clock::now() + (read ? std::clamp(10 * (Clock::now() - started), kMinPause, kMaxPause) : kMinPause);
    if (std::exchange(outdated_, false)) due_ = Clock::time_point::min();
    value_ = read ? Value(std::make_shared<const T>(std::move(*read))) : Value(read.error());
    reading_ = false;
    finished_.notify_all();
  }

  Read read_;
  std::mutex mutex_;
  std::condition_variable finished_;
  Value value_ = client::Error();
  Clock::time_point due_ = Clock::time_point::min();
  bool reading_ = false;
  bool outdated_ = false;  // The running read started before invalidate().
  std::jthread reader_;
};

}  // namespace pelton::cli::console
