#include "pelton/delivery.h"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>

#include "client/producer/reporter.h"
#include "client/producer/wait_budget.h"
#include "client/runtime/fork_guard.h"
#include "reactor/core/busy_poll.h"

namespace pelton::client {

struct detail::DeliveryState {
  std::mutex mutex;
  std::condition_variable completed;
  bool may_wait = false;
  ForkGuard fork_guard;
  std::atomic<bool> done{false};  // The fields below do not change once it is set.
  std::string topic;
  RecordMetadata metadata;
  Error error;
};

std::pair<DeliveryFuture, DeliveryCallback> detail::produce::make_future(bool may_wait) {
  auto state = std::make_shared<DeliveryState>();
  state->may_wait = may_wait;
  auto complete = [state](const RecordMetadata& metadata, const Error& error) {
    {
      std::lock_guard lock(state->mutex);
      state->topic = metadata.topic;
      state->metadata = metadata;
      state->metadata.topic = state->topic;
      state->error = error;
      state->done = true;
    }
    state->completed.notify_all();
  };
  return {DeliveryFuture(std::move(state)), std::move(complete)};
}

// A forked child lacks the sender thread, so the outcome of an outstanding record is the error that get() returns.
bool DeliveryFuture::ready() const { return state_->done || (state_->may_wait && state_->fork_guard.inherited()); }

bool DeliveryFuture::wait_for(std::chrono::milliseconds timeout) const {
  if (ready() || !state_->may_wait || detail::produce::inside_callback()) return ready();
  // Waking an idle core can take a third of a round trip to a nearby broker, so a thread with such short waits polls.
  // It yields, because the sender or the broker may need its core.
  constexpr uint64_t kPollNs = 200'000;
  thread_local BusyPoll polling(kPollNs);
  using Clock = std::chrono::steady_clock;
  const Clock::time_point start = Clock::now();
  const Clock::time_point deadline = start + detail::produce::bounded(timeout);
  const Clock::time_point poll_end = std::min(deadline, start + std::chrono::nanoseconds(polling.window_ns()));
  while (!state_->done && Clock::now() < poll_end) std::this_thread::yield();
  if (!state_->done) {
    std::unique_lock lock(state_->mutex);
    state_->completed.wait_until(lock, deadline, [&] { return state_->done.load(); });
  }
  // A wait that times out counts as long, so that a loop of short timeouts does not poll for a slow broker.
  const std::chrono::nanoseconds waited = Clock::now() - start;
  polling.note_pause(state_->done ? static_cast<uint64_t>(waited.count()) : UINT64_MAX);
  return state_->done;
}

Expected<RecordMetadata> DeliveryFuture::get() const {
  if (!wait_for(std::chrono::milliseconds::max())) {
    return Error(ErrorCode::kWouldBlock, "The record is still outstanding, and this thread must not wait for it");
  }
  if (!state_->done) return detail::inherited_error();
  if (state_->error) return state_->error;
  RecordMetadata metadata = state_->metadata;
  metadata.topic_owner = state_;
  return metadata;
}

bool DeliveryFuture::possibly_written() const { return !state_->done || state_->metadata.possibly_written; }

}  // namespace pelton::client
