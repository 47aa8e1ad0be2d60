#include "client/share/share_membership.h"

#include <algorithm>
#include <mutex>
#include <string_view>
#include <vector>

#include "client/config/errors.h"
#include "reactor/base/backoff.h"
#include "reactor/base/printable.h"

namespace pelton::client::detail {

void ShareMembership::update_state(const std::function<void()>& work) {
  std::unique_lock lock(state_.mutex);
  bool was_leaving = state_.must_leave;
  work();
  if (was_leaving && !state_.must_leave) state_.progress.notify_all();
  bool changed = state_.routes_outdated;
  lock.unlock();
  if (changed) on_assignment_();
}

uint64_t ShareMembership::start_member_requests() {
  if (epoch_ == kJoinEpoch) hasten_heartbeat();
  return start_heartbeat_if_due();
}

void ShareMembership::send_heartbeat(Call& call) {
  auto write = [this](int16_t, auto transmit) {
    std::lock_guard lock(state_.mutex);
    Request request{.group_id = config_.group_id, .member_id = state_.member_id, .member_epoch = epoch_};
    // The application may have unsubscribed while the coordinator was being looked up.
    if (state_.topics.empty()) return;
    std::vector<std::string_view> topics;
    if (std::exchange(state_.report_due, false) || epoch_ == kJoinEpoch) {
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
  auto read = [this, &call](const Reply& reply, int16_t) {
    Error error = error_of(reply);
    if (!error) {
      std::lock_guard lock(state_.mutex);
      error = accept(reply);
    }
    // Failing the call runs its completion, which takes the mutex.
    if (error) call.fail(error);
  };
  send_to_coordinator<Request, Reply>(call, write, read);
}

Error ShareMembership::error_of(const Reply& reply) const {
  return broker_error(reply.error_code, "the heartbeat for share group " + printable(config_.group_id),
                      reply.error_message.value_or(""));
}

Error ShareMembership::accept(const Reply& reply) {
  if (!is_valid(reply)) return {ErrorCode::kMalformedResponse, "the ShareGroupHeartbeat response is invalid"};
  if (reply.assignment != nullptr) {
    state_.assigned.clear();
    for (const auto& topic : reply.assignment->topic_partitions) {
      for (int32_t index : topic.partitions) state_.assigned.insert({topic.topic_id, index});
    }
    state_.routes_outdated = true;
  }
  epoch_ = reply.member_epoch;
  int64_t interval_ms = std::max(reply.heartbeat_interval_ms, 0);
  // A new group gets its partitions a moment after the join, so the first heartbeats follow each other quickly.
  constexpr int32_t kQuickHeartbeats = 7;
  constexpr int64_t kFirstQuickIntervalMs = 50;
  if (state_.assigned.empty() && unassigned_heartbeats_ < kQuickHeartbeats) {
    interval_ms = backoff_after(unassigned_heartbeats_++, kFirstQuickIntervalMs, interval_ms);
  }
  schedule_heartbeat(interval_ms);
  return {};
}

void ShareMembership::on_heartbeat_failure(const Error& error) {
  back_off(error);
  if (is_transient(error)) return;
  if (is_fenced(error) && epoch_ > kJoinEpoch) {
    config_.client.log(LogLevel::kWarn, error.message() + "; the consumer joins again");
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
  withdraw();
  state_.progress.notify_all();
}

// A partition may have no other member, so an application that has stalled or failed must give it up.
void ShareMembership::withdraw() {
  state_.active = false;
  state_.must_leave = true;
}

bool ShareMembership::prepare_leave() {
  drop_assignment();
  return std::exchange(registered_, false);
}

void ShareMembership::send_leave(Call& call) {
  auto write = [this](int16_t, auto transmit) {
    std::lock_guard lock(state_.mutex);
    transmit(Request{.group_id = config_.group_id, .member_id = state_.member_id, .member_epoch = kLeaveEpoch});
  };
  auto read = [this, &call](const Reply& reply, int16_t) {
    if (Error error = error_of(reply)) call.fail(error);
  };
  send_to_coordinator<Request, Reply>(call, write, read);
}

void ShareMembership::drop_assignment() {
  epoch_ = kJoinEpoch;
  state_.assigned.clear();
  state_.routes_outdated = true;
}

}  // namespace pelton::client::detail
