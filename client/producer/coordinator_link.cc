#include "client/producer/coordinator_link.h"

#include <algorithm>

#include "client/config/errors.h"
#include "client/producer/wait_budget.h"
#include "proto/messages/error_code.h"
#include "proto/messages/find_coordinator.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail::produce {

void CoordinatorLink::attempt(CoordinatorAddress& target, Write write) {
  target_ = &target;
  looking_up_ = target.broker == kAnyBroker;
  if (!looking_up_) return connect(std::move(write));
  connect([this](Connection& connection) { return look_up(connection); });
}

void CoordinatorLink::stop() {
  stopped_ = true;
  loop_.timers().cancel(backoff_);
}

void CoordinatorLink::connect(Write write) {
  uint64_t deadline_ns = loop_.now_ns() + ns_of_ms(config_.request_timeout_ms);
  cluster_.with_connection(target_->broker, deadline_ns,
                           [this, write = std::move(write)](Expected<Connection*> connection) mutable {
                             if (stopped_) return;
                             if (Error error = connection ? write(**connection) : connection.error()) end(error);
                           });
}

Error CoordinatorLink::look_up(Connection& connection) {
  constexpr int16_t kLastVersionWithOneKey = 3;
  proto::FindCoordinatorRequest request{.key = target_->key, .key_type = static_cast<int8_t>(target_->type)};
  auto read = [this](const proto::FindCoordinatorResponse& reply) -> Error {
    if (reply.error_code != 0) {
      return broker_error(reply.error_code, "FindCoordinator for " + printable(target_->key),
                          reply.error_message.value_or(""));
    }
    if (reply.node_id.value < 0) return {ErrorCode::kMalformedResponse, "FindCoordinator returned no broker"};
    cluster_.add_broker(reply.node_id.value, reply.host, reply.port);
    target_->broker = reply.node_id.value;
    return {};
  };
  return send<proto::FindCoordinatorResponse>(connection, request, kLastVersionWithOneKey, read);
}

void CoordinatorLink::end(const Error& error) {
  if (!error.retriable() && error.code() != ErrorCode::kMalformedResponse) {
    if (!looking_up_) failures_ = 0;
    unreachable_ = false;
    return become_idle(error);
  }
  config_.log(LogLevel::kInfo, "Retrying a request to a coordinator: " + error.message());
  // The previous transaction usually ends within milliseconds, so the first retries come early.
  constexpr int64_t kConcurrentBackoffMs = 5;
  const bool concurrent = static_cast<int32_t>(error.code()) == proto::wire(proto::ErrorCode::kConcurrentTransactions);
  if (!concurrent) target_->broker = kAnyBroker;
  int64_t first_ms = concurrent ? std::min(kConcurrentBackoffMs, config_.retry_backoff_ms) : config_.retry_backoff_ms;
  uint64_t wait_ns = backoff_ns(first_ms, config_.retry_backoff_max_ms, failures_, loop_.io().random());
  unreachable_ = !concurrent;
  failures_ = std::min(failures_ + 1, 64);
  loop_.timers().start(backoff_, loop_.now_ns() + wait_ns);
}

void CoordinatorLink::become_idle(const Error& error) {
  target_ = nullptr;
  on_idle_(error);
}

}  // namespace pelton::client::detail::produce
