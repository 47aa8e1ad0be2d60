// ShareMembership: joins a share group, sends its heartbeats, enforces max.poll.interval.ms and leaves. Partitions are
// not exclusive, so a new assignment applies at once. It belongs to the loop thread, with one request in flight.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "client/call/caller.h"
#include "client/share/share_config.h"
#include "client/share/share_state.h"
#include "proto/messages/share_group_heartbeat.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::client::detail {

class ShareMembership {
 public:
  // The arguments must outlive the membership. `on_assignment` runs after a change, without the state's mutex.
  ShareMembership(const ShareConfig& config, ShareState& state, Caller& caller, std::function<void()> on_assignment)
      : config_(config), state_(state), caller_(caller), on_assignment_(std::move(on_assignment)) {}

  // Reacts to what the application has changed in the state, and sends the request that is due.
  void advance();
  void stop();

 private:
  using Request = proto::ShareGroupHeartbeatRequest;
  using Reply = proto::ShareGroupHeartbeatResponse;

  // These run without the state's mutex.
  void send(Call& call, bool leave);
  void on_done(bool leave, const Error& error);

  // These require the state's mutex.
  void start_due_request();
  void start(bool leave);
  Error accept(const Reply& reply);
  void on_failure(const Error& error);
  void drop_assignment();

  Loop& loop() { return caller_.runtime().loop(); }

  const ShareConfig& config_;
  ShareState& state_;
  Caller& caller_;
  std::function<void()> on_assignment_;

  int32_t epoch_ = 0;
  bool registered_ = false;  // The coordinator may know the member.
  bool in_flight_ = false;
  int32_t failures_ = 0;
  int32_t unassigned_heartbeats_ = 0;
  uint64_t next_heartbeat_ns_ = 0;
  Timer timer_ = Timer::bind<&ShareMembership::advance>(this);
  bool stopped_ = false;
};

}  // namespace pelton::client::detail
