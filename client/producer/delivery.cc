#include "pelton/delivery.h"

#include <atomic>
#include <condition_variable>
#include <mutex>
#include <string>

#include "client/producer/reporter.h"
#include "client/producer/wait_budget.h"
#include "client/runtime/fork_guard.h"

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
  std::unique_lock lock(state_->mutex);
  return state_->completed.wait_for(lock, detail::produce::bounded(timeout), [&] { return state_->done.load(); });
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
