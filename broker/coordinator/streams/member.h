// A member of a streams group, which is one stream thread. Its group owns it, and its stored parts change only by
// replaying records.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "broker/coordinator/consumer/member.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/coordinator/streams/tasks.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker::streams_group {

using consumer_group::kJoinEpoch;
using consumer_group::kLeaveEpoch;
using consumer_group::kStaticLeaveEpoch;

using Properties = std::map<std::string, std::string, std::less<>>;
size_t memory_bytes(const Properties& properties);

// Reads the keys and values of a message. The last value of a key counts.
template <class KeyValue>
Properties properties_of(std::span<KeyValue> pairs) {
  Properties properties;
  for (const auto& [key, value] : pairs) properties[std::string(key)] = value;
  return properties;
}

// The address at which an instance serves interactive queries.
struct UserEndpoint {
  std::string host;
  uint16_t port = 0;

  friend bool operator==(const UserEndpoint&, const UserEndpoint&) = default;
};

// The content of a StreamsGroupMemberMetadata record.
struct MemberMetadata {
  std::optional<std::string> instance_id;
  std::optional<std::string> rack_id;
  std::string client_id;
  std::string client_host;
  int32_t rebalance_timeout_ms = -1;
  int32_t topology_epoch = -1;
  std::string process_id;  // The members of one instance have the same process id, and share its state directory.
  std::optional<UserEndpoint> endpoint;
  Properties client_tags;

  size_t memory_bytes() const;
  friend bool operator==(const MemberMetadata&, const MemberMetadata&) = default;
};

// The values are stored in records. They differ from those of consumer groups.
enum class MemberState : int8_t { kStable = 1, kUnrevokedTasks = 2, kUnreleasedTasks = 3, kUnknown = 127 };

// The content of a StreamsGroupCurrentMemberAssignment record.
struct CurrentAssignment {
  int32_t epoch = 0;
  int32_t previous_epoch = 0;
  MemberState state = MemberState::kStable;
  Tasks assigned;
  Tasks revoking;  // The member has been told to release these and has not confirmed it yet.

  friend bool operator==(const CurrentAssignment&, const CurrentAssignment&) = default;
};

class Group;
struct Member;

// A member is removed from its group when one of its timeouts expires.
enum class Timeout : uint8_t { kSession, kRebalance };

class TimeoutListener {
 public:
  // The call may destroy the member.
  virtual void timed_out(Member& member, Timeout timeout) = 0;

 protected:
  ~TimeoutListener() = default;
};

struct Member {
  // The approximate memory of one task in the group's index of holders.
  static constexpr size_t kHeldTaskBytes = 2 * kNodeBytes;

  Member(Group& its_group, std::string its_id, TimeoutListener& listener, MemoryGauge& memory)
      : group(its_group), id(std::move(its_id)), charge(memory), listener_(listener) {}

  Timer& timer(Timeout timeout) { return timeout == Timeout::kSession ? session_timer_ : rebalance_timer_; }
  void update_charge();

  Group& group;
  const std::string id;
  MemberMetadata metadata;
  CurrentAssignment current;
  // The member's last reports are not stored.
  SharedOffsets task_offsets;
  SharedOffsets task_end_offsets;
  MemoryCharge charge;

 private:
  template <Timeout kTimeout>
  void fire() {
    listener_.timed_out(*this, kTimeout);
  }

  TimeoutListener& listener_;
  Timer session_timer_ = Timer::bind<&Member::fire<Timeout::kSession>>(this);
  Timer rebalance_timer_ = Timer::bind<&Member::fire<Timeout::kRebalance>>(this);
};

size_t memory_bytes(const SharedOffsets& offsets);

}  // namespace pelton::broker::streams_group
