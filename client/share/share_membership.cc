#include "client/share/share_membership.h"

#include <algorithm>
#include <mutex>
#include <set>
#include <string_view>
#include <vector>

#include "client/call/queries.h"
#include "client/config/errors.h"
#include "client/consumer/membership.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail {

void ShareMembership::advance() {
  if (stopped_) return;
  std::unique_lock lock(state_.mutex);
  start_due_request();
  bool changed = state_.routes_outdated;
  lock.unlock();
  if (changed) on_assignment_();
}

void ShareMembership::stop() {
  stopped_ = true;
  loop().timers().cancel(timer_);
}

void ShareMembership::start_due_request() {
  uint64_t now = loop().now_ns();
  uint64_t poll_deadline_ns =
      (state_.polling ? now : state_.last_progress_ns) + ns_of_ms(config_.group.max_poll_interval_ms);
  // A partition may have no other member, so a stalled application must give it up.
  if (state_.active && now >= poll_deadline_ns) {
    config_.client.log(LogLevel::kWarn, "the consumer leaves share group " + printable(config_.group_id) +
                                            " because poll() was not called within max.poll.interval.ms; raise that"
                                            " limit or lower max.poll.records");
    state_.active = false;
    state_.must_leave = true;
  }
  loop().timers().cancel(timer_);
  if (in_flight_) return;
  if (state_.must_leave) {
    drop_assignment();
    if (std::exchange(registered_, false)) return start(true);
    state_.must_leave = false;
    state_.progress.notify_all();
  }
  if (!state_.active) return;
  // A backoff after a failure stays in force.
  if (now >= next_heartbeat_ns_ || (failures_ == 0 && (state_.report_due || epoch_ == 0))) return start(false);
  loop().timers().start(timer_, std::min(next_heartbeat_ns_, poll_deadline_ns));
}

void ShareMembership::start(bool leave) {
  in_flight_ = true;
  caller_.start(
      {.timeout_ms = leave ? kLeaveTimeoutMs : config_.client.request_timeout_ms, .retries = leave},
      [this, leave](Call& call) { send(call, leave); }, [this, leave](const Error& error) { on_done(leave, error); });
}

void ShareMembership::send(Call& call, bool leave) {
  auto write = [this, leave](int16_t, auto transmit) {
    std::lock_guard lock(state_.mutex);
    Request request{.group_id = config_.group_id, .member_id = state_.member_id, .member_epoch = leave ? -1 : epoch_};
    if (leave) return transmit(request);
    // The application may have unsubscribed while the coordinator was being looked up.
    if (state_.topics.empty()) return;
    std::vector<std::string_view> topics;
    if (std::exchange(state_.report_due, false) || epoch_ == 0) {
      for (const std::string& topic : state_.topics) {
        if (!state_.denied_topics.contains(topic)) topics.emplace_back(topic);
      }
      // A member cannot join without a topic.
      if (topics.empty()) topics.assign(state_.topics.begin(), state_.topics.end());
      request.subscribed_topic_names = topics;
      if (!config_.client.client_rack.empty()) request.rack_id = config_.client.client_rack;
      unassigned_heartbeats_ = 0;
    }
    registered_ = true;
    transmit(request);
  };
  auto read = [this, &call, leave](const Reply& reply, int16_t) {
    Error error = broker_error(reply.error_code, "the heartbeat for share group " + printable(config_.group_id),
                               reply.error_message.value_or(""));
    if (!error && !leave) {
      std::lock_guard lock(state_.mutex);
      error = accept(reply);
    }
    // Failing the call runs its completion, which takes the mutex.
    if (error) call.fail(error);
  };
  with_coordinator(call, config_.group_id, [&call, write, read](int32_t broker) {
    call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
  });
}

void ShareMembership::on_done(bool leave, const Error& error) {
  if (stopped_) return;
  in_flight_ = false;
  if (error && !leave) {
    std::lock_guard lock(state_.mutex);
    on_failure(error);
  } else if (is_transient(error)) {
    config_.client.log(LogLevel::kWarn, "the consumer stays in its group until its session ends: " + error.message());
  }
  advance();
}

Error ShareMembership::accept(const Reply& reply) {
  auto invalid = [] { return Error(ErrorCode::kMalformedResponse, "the ShareGroupHeartbeat response is invalid"); };
  if (reply.member_epoch <= 0) return invalid();
  if (reply.assignment != nullptr) {
    std::set<SharePartitionId> assigned;
    for (const auto& topic : reply.assignment->topic_partitions) {
      for (int32_t index : topic.partitions) {
        if (index < 0 || assigned.size() == kMaxAssignedPartitions) return invalid();
        assigned.insert({topic.topic_id, index});
      }
    }
    state_.assigned = std::move(assigned);
    state_.routes_outdated = true;
  }
  epoch_ = reply.member_epoch;
  failures_ = 0;
  int64_t interval_ms = std::max(reply.heartbeat_interval_ms, kMinHeartbeatIntervalMs);
  // A new group gets its partitions a moment after the join, so the first heartbeats follow each other quickly.
  constexpr int32_t kQuickHeartbeats = 7;
  constexpr int64_t kFirstQuickIntervalMs = 50;
  if (state_.assigned.empty() && unassigned_heartbeats_ < kQuickHeartbeats) {
    interval_ms = std::min(interval_ms, kFirstQuickIntervalMs << unassigned_heartbeats_++);
  }
  next_heartbeat_ns_ = loop().now_ns() + ns_of_ms(interval_ms);
  return {};
}

void ShareMembership::on_failure(const Error& error) {
  const ClientConfig& client = config_.client;
  next_heartbeat_ns_ = loop().now_ns() + backoff_ns(client.retry_backoff_ms, client.retry_backoff_max_ms, failures_,
                                                    loop().io().random());
  failures_ = std::min(failures_ + 1, 64);
  // The response may have been lost, and only a complete request makes the coordinator repeat the assignment.
  state_.report_due = true;
  if (is_transient(error)) {
    return client.log(failures_ == kHeartbeatFailuresBeforeWarning ? LogLevel::kWarn : LogLevel::kDebug,
                      error.message() + "; the consumer keeps trying");
  }
  if (is_fenced(error) && epoch_ > 0) {
    client.log(LogLevel::kWarn, error.message() + "; the consumer joins again");
    return drop_assignment();
  }
  if (error.code() == ErrorCode::kTopicAuthorizationFailed) {
    // The metadata identifies the topic, and the next heartbeat omits it.
    caller_.cluster().request_refresh();
    if (!state_.topic_error) state_.topic_error = error;
    return state_.progress.notify_all();
  }
  state_.error = error;
  if (error.code() == ErrorCode::kUnsupportedVersion) {
    state_.error = {error.code(),
                    "the broker has share groups turned off or lacks them; they need the feature share.version=1 or "
                    "higher, which 'kafka-features.sh upgrade' sets: " +
                        error.message()};
  }
  state_.active = false;
  state_.must_leave = true;
  state_.progress.notify_all();
}

void ShareMembership::drop_assignment() {
  epoch_ = 0;
  state_.assigned.clear();
  state_.routes_outdated = true;
}

}  // namespace pelton::client::detail
