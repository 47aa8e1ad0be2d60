// ShareMembership: the loop thread's half of a member of a share group. Partitions are not exclusive, so a new
// assignment applies at once.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "client/call/caller.h"
#include "client/consumer/heartbeat_loop.h"
#include "client/share/share_config.h"
#include "client/share/share_state.h"
#include "proto/messages/share_group_heartbeat.h"

namespace pelton::client::detail {

class ShareMembership final : public HeartbeatLoop {
 public:
  // The arguments must outlive the membership. `on_assignment` runs after a change, without the state's mutex.
  ShareMembership(const ShareConfig& config, ShareState& state, Caller& caller, std::function<void()> on_assignment)
      : HeartbeatLoop({config.client, config.group_id, "share group", config.group.max_poll_interval_ms}, state,
                      caller),
        config_(config),
        state_(state),
        on_assignment_(std::move(on_assignment)) {}

 private:
  using Request = proto::ShareGroupHeartbeatRequest;
  using Reply = proto::ShareGroupHeartbeatResponse;

  // These run without the state's mutex.
  void update_state(const std::function<void()>& work) override;
  void send_heartbeat(Call& call) override;
  void send_leave(Call& call) override;

  // These require the state's mutex.
  uint64_t last_poll_ns() override { return state_.polling ? loop().now_ns() : state_.last_progress_ns; }
  uint64_t start_member_requests() override;
  void on_heartbeat_failure(const Error& error) override;
  void withdraw() override;
  bool prepare_leave() override;
  Error accept(const Reply& reply);
  void drop_assignment();

  [[nodiscard]] Error error_of(const Reply& reply) const;

  const ShareConfig& config_;
  ShareState& state_;
  std::function<void()> on_assignment_;

  int32_t epoch_ = kJoinEpoch;
  bool registered_ = false;  // The coordinator may know the member.
  int32_t unassigned_heartbeats_ = 0;
};

}  // namespace pelton::client::detail
