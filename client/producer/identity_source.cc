#include "client/producer/identity_source.h"

#include <algorithm>

#include "client/config/errors.h"
#include "client/producer/wait_budget.h"
#include "proto/messages/init_producer_id.h"

namespace pelton::client::detail::produce {

std::optional<ProducerIdentity> IdentitySource::after(ProducerIdentity previous) {
  // As in the Java producer, an idempotent producer raises its epoch without asking the broker.
  if (current_.valid() && current_ == previous) {
    if (current_.epoch == INT16_MAX) {
      current_ = {};
    } else {
      ++current_.epoch;
    }
  }
  if (current_.valid()) return current_;
  prefetch();
  return std::nullopt;
}

void IdentitySource::prefetch() {
  if (!current_.valid() && !stopped_ && !std::exchange(requesting_, true)) request();
}

void IdentitySource::stop() {
  stopped_ = true;
  loop_.timers().cancel(retry_timer_);
}

void IdentitySource::request() {
  uint64_t deadline_ns = loop_.now_ns() + ns_of_ms(config_.request_timeout_ms);
  cluster_.with_connection(kAnyBroker, deadline_ns, [this](Expected<Connection*> connection) {
    if (!connection) return on_failure(connection.error());
    Expected<int16_t> version = (*connection)->version<proto::InitProducerIdRequest>();
    if (!version) return on_failure(version.error());
    proto::InitProducerIdRequest message{.transactional_id = std::nullopt, .transaction_timeout_ms = INT32_MAX};
    (*connection)->send(message, *version, [this](Response& response) { on_response(response); });
  });
}

void IdentitySource::on_response(Response& response) {
  auto message = response.decode<proto::InitProducerIdResponse>();
  if (!message) return on_failure(message.error());
  bool denied = message->error_code == static_cast<int16_t>(ErrorCode::kClusterAuthorizationFailed);
  std::string_view hint = denied ? "the user needs the permission Write on at least one topic" : "";
  if (Error error = broker_error(message->error_code, "InitProducerId", hint)) return on_failure(error);
  ProducerIdentity identity{message->producer_id.value, message->producer_epoch};
  if (!identity.valid() || identity.epoch < 0) {
    return on_failure({ErrorCode::kMalformedResponse, "InitProducerId returned a negative id or epoch"});
  }
  current_ = identity;
  requesting_ = false;
  failures_ = 0;
  last_error_ = {};
  on_result_({});
}

void IdentitySource::on_failure(const Error& error) {
  if (stopped_) return;
  last_error_ = error;
  if (error.retriable() || error.code() == ErrorCode::kMalformedResponse) {
    uint64_t wait_ns =
        backoff_ns(config_.retry_backoff_ms, config_.retry_backoff_max_ms, failures_, loop_.io().random());
    failures_ = std::min(failures_ + 1, 64);
    loop_.timers().start(retry_timer_, loop_.now_ns() + wait_ns);
  } else {
    requesting_ = false;
    on_result_(error);
  }
}

}  // namespace pelton::client::detail::produce
