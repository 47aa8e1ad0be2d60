#include "client/call/caller.h"

#include <algorithm>
#include <future>
#include <vector>

#include "client/call/queries.h"
#include "client/config/errors.h"
#include "client/net/api_versions.h"
#include "proto/messages/error_code.h"

namespace pelton::client::detail {

bool is_transient(const Error& error) {
  return error.retriable() || error.code() == ErrorCode::kNetwork || error.code() == ErrorCode::kTimedOut;
}

Error client_closed() { return {ErrorCode::kClosed, "the client is closed"}; }

Call::Call(Caller& caller, CallOptions options, Attempt attempt, CallDone done)
    : caller_(caller), options_(options), attempt_(std::move(attempt)), done_(std::move(done)) {}

int32_t Call::remaining_ms() const {
  uint64_t now = caller_.runtime().loop().now_ns();
  return static_cast<int32_t>(std::min<uint64_t>((std::max(deadline_ns_, now) - now) / ns_of_ms(1), INT32_MAX));
}

void Call::route(int32_t broker, proto::ApiKey api, std::move_only_function<void(Connection&)> use) {
  connect(broker, [this, broker, api, use = std::move(use)](Connection& to) mutable {
    if (broker != kAnyBroker || api == proto::ApiKey::kMetadata) return use(to);
    bool to_controller = to.versions().needs_controller(api);
    if (!to_controller && !caller_.must_discover_brokers) return use(to);
    // Each attempt looks the controller up, so the retry after NOT_CONTROLLER finds its successor.
    auto redirect = [this, to_controller, use = std::move(use)](const proto::MetadataResponse& reply) mutable {
      if (!to_controller) return connect(kAnyBroker, std::move(use));
      if (reply.controller_id.value >= 0) return connect(reply.controller_id.value, std::move(use));
      fail(broker_error(proto::wire(proto::ErrorCode::kNotController), "finding the controller"));
    };
    query_metadata(*this, std::vector<std::string>(), false, std::move(redirect));
  });
}

void Call::connect(int32_t broker, std::move_only_function<void(Connection&)> use) {
  if (finished_) return;
  ++steps_;
  caller_.cluster().with_connection(
      broker, deadline_ns_,
      [self = shared_from_this(), broker, use = std::move(use)](Expected<Connection*> to) mutable {
        if (self->finished_) return;
        if (to) {
          use(**to);
        } else if (broker != kAnyBroker && to.error().code() == ErrorCode::kNetwork) {
          self->fail({ErrorCode::kNetwork,
                      "broker " + std::to_string(broker) + " is down or unreachable: " + to.error().message()});
        } else {
          self->fail(to.error());
        }
        self->end_step();
      });
}

ResponseHandler Call::expect(ResponseHandler handler) {
  ++steps_;
  return [self = shared_from_this(), handler = std::move(handler)](Response& response) mutable {
    if (self->finished_) return;
    handler(response);
    self->end_step();
  };
}

void Call::attempt() {
  auto self = shared_from_this();
  failed_ = false;
  ++attempts_;
  ++steps_;
  attempt_(*this);
  end_step();
}

void Call::end_step() {
  if (--steps_ > 0 || finished_) return;
  if (!failed_) return finish({});
  if (!options_.retries) return finish(last_error_);
  Loop& loop = caller_.runtime().loop();
  const ClientConfig& config = caller_.config_;
  uint64_t wait = backoff_ns(config.retry_backoff_ms, config.retry_backoff_max_ms, attempts_ - 1, loop.io().random());
  loop.timers().start(next_attempt_, loop.now_ns() + wait);
}

void Call::fail(const Error& error) {
  // A broker may not know a new topic yet, but a topic that stays unknown should not cost the whole timeout.
  constexpr int32_t kAttemptsForUnknownTopic = 4;
  caller_.coordinator = {};
  failed_ = true;
  last_error_ = error;
  if (error.code() == ErrorCode::kRequestTimedOut) timed_out_in_broker_ = true;
  bool unknown = error.code() == ErrorCode::kUnknownTopicOrPartition && attempts_ >= kAttemptsForUnknownTopic;
  bool transient = is_transient(error) || (retry_if_ && retry_if_(error));
  if (unknown || !transient) finish(error);
}

void Call::set_deadline(uint64_t deadline_ns) {
  deadline_ns_ = std::min(deadline_ns, caller_.latest_deadline_ns_);
  caller_.runtime().loop().timers().start(deadline_, deadline_ns_);
}

void Call::on_deadline() {
  const Error& cause = *caller_.cluster().timeout_cause(&last_error_);
  std::string message = "the operation did not finish within ";
  message += deadline_ns_ == caller_.latest_deadline_ns_ ? "the timeout of close()"
                                                         : std::to_string(options_.timeout_ms) + " ms";
  finish({ErrorCode::kTimedOut, cause ? message + ": " + cause.message() : message});
}

void Call::finish(const Error& error) {
  if (std::exchange(finished_, true)) return;
  auto self = shared_from_this();
  TimerWheel& timers = caller_.runtime().loop().timers();
  timers.cancel(deadline_);
  timers.cancel(next_attempt_);
  caller_.remove(*this);
  if (!error || !options_.changes_state || !outcome_unknown()) return done_(error);
  done_({error.code(), error.message() + " (an attempt was not confirmed, so the change may have been applied)"});
}

Caller::Caller(std::unique_ptr<Runtime> runtime, const ClientConfig& config, ClusterListener& listener)
    : runtime_(std::move(runtime)), config_(config), cluster_(runtime_->loop(), config, listener) {}

void Caller::start(CallOptions options, Attempt attempt, CallDone done) {
  Loop& loop = runtime_->loop();
  Calls& calls = options.ordered ? ordered_calls_ : calls_;
  auto call = std::make_shared<Call>(*this, options, std::move(attempt), std::move(done));
  call->place_ = calls.insert(calls.end(), call);
  call->set_deadline(loop.now_ns() + ns_of_ms(options.timeout_ms));
  if (!options.ordered || calls.size() == 1) loop.timers().start(call->next_attempt_, loop.now_ns());
}

void Caller::remove(Call& call) {
  Calls& calls = call.options_.ordered ? ordered_calls_ : calls_;
  bool next_may_start = call.options_.ordered && call.place_ == calls.begin();
  calls.erase(call.place_);
  Loop& loop = runtime_->loop();
  if (next_may_start && !calls.empty()) loop.timers().start(calls.front()->next_attempt_, loop.now_ns());
}

void Caller::post(CallOptions options, Attempt attempt, CallDone done) {
  std::unique_lock lock(mutex_);
  if (closed_) {
    lock.unlock();
    return done(client_closed());
  }
  runtime_->post([this, options, attempt = std::move(attempt), done = std::move(done)]() mutable {
    start(options, std::move(attempt), std::move(done));
  });
}

Error Caller::run(CallOptions options, Attempt attempt) {
  if (inherited()) return inherited_error();
  if (!runtime_->may_wait()) return {ErrorCode::kWouldBlock, "the client's own thread cannot wait for a response"};
  std::promise<Error> promise;
  std::future<Error> result = promise.get_future();
  // The result is published from a task of its own, after the handler that ended the call has returned.
  post(options, std::move(attempt), [this, promise = std::move(promise)](const Error& error) mutable {
    if (!runtime_->on_loop_thread() || error.code() == ErrorCode::kClosed) return promise.set_value(error);
    runtime_->post([error, promise = std::move(promise)]() mutable { promise.set_value(error); });
  });
  return result.get();
}

void Caller::limit_deadlines(uint64_t deadline_ns) {
  runtime_->post([this, deadline_ns] {
    latest_deadline_ns_ = std::min(latest_deadline_ns_, deadline_ns);
    for (Calls* calls : {&calls_, &ordered_calls_}) {
      for (const auto& call : *calls) call->set_deadline(call->deadline_ns_);
    }
  });
}

void Caller::close(Task last) {
  {
    std::lock_guard lock(mutex_);
    if (std::exchange(closed_, true)) return;
  }
  std::promise<void> promise;
  std::future<void> closed = promise.get_future();
  runtime_->post([this, last = std::move(last), promise = std::move(promise)]() mutable {
    if (last) last();
    for (Calls* calls : {&calls_, &ordered_calls_}) {
      while (!calls->empty()) calls->back()->finish(client_closed());
    }
    cluster_.close();
    // This task follows those that publish the results of earlier calls.
    runtime_->post([promise = std::move(promise)]() mutable { promise.set_value(); });
  });
  closed.wait();
  runtime_->stop();
}

}  // namespace pelton::client::detail
