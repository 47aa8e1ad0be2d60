// MemberState holds the flags with which the application's threads direct a HeartbeatLoop.
#pragma once

namespace pelton::client::detail {

struct MemberState {
  bool active = false;      // The application polls, so the consumer should be a member.
  bool must_leave = false;  // The loop thread clears it when the attempt to leave has ended.
  bool report_due = false;  // The next heartbeat is sent at once and contains all fields.
};

}  // namespace pelton::client::detail
