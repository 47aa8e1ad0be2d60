#include "client/consumer/heartbeat_loop.h"

#include <algorithm>

#include "reactor/base/printable.h"

namespace pelton::client::detail {

void HeartbeatLoop::advance() {
  step([] {});
}

void HeartbeatLoop::stop() {
  stopped_ = true;
  loop().timers().cancel(timer_);
}

void HeartbeatLoop::step(const std::function<void()>& work) {
  if (stopped_) return;
  update_state([&] {
    work();
    start_requests();
  });
}

void HeartbeatLoop::start_requests() {
  uint64_t poll_deadline_ns = last_poll_ns() + ns_of_ms(settings_.max_poll_interval_ms);
  if (member_.active && loop().now_ns() >= poll_deadline_ns) {
    std::string group = settings_.group_type + (" " + printable(settings_.group_id));
    settings_.client.log(LogLevel::kWarn, "the consumer leaves " + group +
                                              " because poll() was not called within max.poll.interval.ms; raise that"
                                              " limit or lower max.poll.records");
    withdraw();
  }
  if (member_.must_leave && !in_flight_) start_leave();
  if (!member_.active) return loop().timers().cancel(timer_);
  loop().timers().start(timer_, std::min(start_member_requests(), poll_deadline_ns));
}

uint64_t HeartbeatLoop::start_heartbeat_if_due() {
  if (in_flight_) return UINT64_MAX;
  if (member_.report_due) hasten_heartbeat();
  if (loop().now_ns() < next_heartbeat_ns_) return next_heartbeat_ns_;
  in_flight_ = true;
  auto done = [this](const Error& error) {
    step([&] {
      in_flight_ = false;
      if (error) on_heartbeat_failure(error);
    });
  };
  caller_.start(
      {.timeout_ms = settings_.client.request_timeout_ms, .retries = false},
      [this](Call& call) { send_heartbeat(call); }, done);
  return UINT64_MAX;
}

void HeartbeatLoop::schedule_heartbeat(int64_t interval_ms) {
  failures_ = 0;
  next_heartbeat_ns_ = loop().now_ns() + ns_of_ms(std::max<int64_t>(interval_ms, kMinHeartbeatIntervalMs));
}

void HeartbeatLoop::back_off(const Error& error) {
  const ClientConfig& client = settings_.client;
  next_heartbeat_ns_ = loop().now_ns() + backoff_ns(client.retry_backoff_ms, client.retry_backoff_max_ms, failures_,
                                                    loop().io().random());
  failures_ = std::min(failures_ + 1, 64);
  // The response may have been lost, and only a complete request makes the coordinator repeat the assignment.
  member_.report_due = true;
  if (!is_transient(error)) return;
  client.log(failures_ == kHeartbeatFailuresBeforeWarning ? LogLevel::kWarn : LogLevel::kDebug,
             error.message() + "; the consumer keeps trying");
}

void HeartbeatLoop::hasten_heartbeat() {
  if (failures_ == 0) next_heartbeat_ns_ = 0;
}

void HeartbeatLoop::start_leave() {
  if (!prepare_leave()) {
    member_.must_leave = false;
    return;
  }
  in_flight_ = true;
  auto done = [this](const Error& error) {
    step([&] {
      in_flight_ = false;
      member_.must_leave = false;
      hasten_heartbeat();
      // Any other error means that the coordinator does not have this member.
      if (!is_transient(error)) return;
      settings_.client.log(LogLevel::kWarn,
                           "the consumer stays in its group until its session ends: " + error.message());
    });
  };
  caller_.start({.timeout_ms = kLeaveTimeoutMs}, [this](Call& call) { send_leave(call); }, done);
}

}  // namespace pelton::client::detail
