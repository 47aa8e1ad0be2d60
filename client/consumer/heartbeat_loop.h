// HeartbeatLoop decides when a member of a consumer or share group sends a heartbeat, backs off or leaves, and enforces
// max.poll.interval.ms. A subclass supplies the messages and the mutex that guards the state. The object belongs to the
// loop thread, and has one heartbeat in flight at a time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "client/call/caller.h"
#include "client/call/queries.h"
#include "client/consumer/member_state.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::client::detail {

// The coordinator removes a silent member by itself, so leaving is not worth a longer wait.
inline constexpr int64_t kLeaveTimeoutMs = 5000;
// These limits bound the load and the memory that a response can cause.
inline constexpr int32_t kMinHeartbeatIntervalMs = 10;
inline constexpr size_t kMaxAssignedPartitions = 1'000'000;
inline constexpr size_t kMaxAssignedNameBytes = 249;
// A coordinator that is being created or loaded fails the first attempts.
inline constexpr int32_t kHeartbeatFailuresBeforeWarning = 5;

// Returns whether the error of a heartbeat means that the member must join again.
inline bool is_fenced(const Error& error) {
  return error.code() == ErrorCode::kFencedMemberEpoch || error.code() == ErrorCode::kUnknownMemberId ||
         error.code() == ErrorCode::kGroupIdNotFound;
}

class HeartbeatLoop {
 public:
  // Reacts to what the application has changed in the state, and sends the requests that are due.
  void advance();
  void stop();

 protected:
  static constexpr int32_t kJoinEpoch = 0;
  static constexpr int32_t kLeaveEpoch = -1;

  struct Settings {
    const ClientConfig& client;
    const std::string& group_id;
    const char* group_type;  // It precedes the group id in log messages.
    int64_t max_poll_interval_ms;
  };

  HeartbeatLoop(Settings settings, MemberState& member, Caller& caller)
      : caller_(caller), settings_(settings), member_(member) {}
  ~HeartbeatLoop() = default;

  // Runs `work` with the mutex and sends the requests that are due, unless the loop has stopped.
  void step(const std::function<void()>& work);

  template <class Request, class Reply>
  void send_to_coordinator(Call& call, auto write, auto read) {
    with_coordinator(call, settings_.group_id, [&call, write, read](int32_t broker) {
      call.request<Request, Reply>(broker, Request::kMaxVersion, write, read);
    });
  }

  // Checks the epoch and the assignment in the response to a heartbeat.
  static bool is_valid(const auto& reply) {
    if (reply.member_epoch <= kJoinEpoch) return false;
    if (reply.assignment == nullptr) return true;
    size_t count = 0;
    for (const auto& topic : reply.assignment->topic_partitions) {
      for (int32_t index : topic.partitions) {
        if (index < 0 || ++count > kMaxAssignedPartitions) return false;
      }
    }
    return true;
  }

  // These require the mutex.
  // Returns the time at which a heartbeat is due, or UINT64_MAX while one is in flight.
  uint64_t start_heartbeat_if_due();
  // Call this after a successful heartbeat.
  void schedule_heartbeat(int64_t interval_ms);
  // Call this after a failed heartbeat. It logs a transient error, which needs no other handling.
  void back_off(const Error& error);
  // Makes the next heartbeat due now. A backoff after a failure stays in force.
  virtual void hasten_heartbeat();

  [[nodiscard]] bool in_flight() const { return in_flight_; }
  [[nodiscard]] int32_t failures() const { return failures_; }
  Loop& loop() { return caller_.runtime().loop(); }

  Caller& caller_;

 private:
  // These run without the mutex.
  // Runs `work` with the mutex, and then notifies the other users of the state.
  virtual void update_state(const std::function<void()>& work) = 0;
  virtual void send_heartbeat(Call& call) = 0;
  virtual void send_leave(Call& call) = 0;

  // These require the mutex.
  // Returns the time from which max.poll.interval.ms runs.
  virtual uint64_t last_poll_ns() = 0;
  // Starts the requests of an active member, and returns the time at which more are due.
  virtual uint64_t start_member_requests() = 0;
  virtual void on_heartbeat_failure(const Error& error) = 0;
  // Makes the member leave until the next poll().
  virtual void withdraw() = 0;
  // Returns whether the coordinator may know the member, so that leaving takes a request.
  virtual bool prepare_leave() = 0;
  void start_requests();
  void start_leave();

  const Settings settings_;
  MemberState& member_;
  bool in_flight_ = false;
  int32_t failures_ = 0;
  uint64_t next_heartbeat_ns_ = 0;
  Timer timer_ = Timer::bind<&HeartbeatLoop::advance>(this);
  bool stopped_ = false;
};

}  // namespace pelton::client::detail
