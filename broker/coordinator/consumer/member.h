// A member of a consumer group (KIP-848). Its group owns it, and its stored parts change only by replaying records.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "broker/coordinator/assignor/assignor.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "reactor/base/uuid.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker::consumer_group {

inline constexpr int32_t kJoinEpoch = 0;
inline constexpr int32_t kLeaveEpoch = -1;
inline constexpr int32_t kStaticLeaveEpoch = -2;  // A static member has left and keeps its partitions until it returns.

// Returns the approximate memory that the names take.
size_t memory_bytes(const std::vector<std::string>& names);
// Returns sorted copies without duplicates.
std::vector<std::string> sorted_names(std::span<const std::string_view> names);

struct ClassicProtocol {
  std::string name;
  std::vector<uint8_t> metadata;

  friend bool operator==(const ClassicProtocol&, const ClassicProtocol&) = default;
};

struct ClassicMetadata {
  int32_t session_timeout_ms = 0;
  std::vector<ClassicProtocol> protocols;

  friend bool operator==(const ClassicMetadata&, const ClassicMetadata&) = default;
};

// The content of a ConsumerGroupMemberMetadata record.
struct MemberMetadata {
  std::optional<std::string> instance_id;
  std::optional<std::string> rack_id;
  std::string client_id;
  std::string client_host;
  std::vector<std::string> topic_names;  // These are sorted and unique.
  std::string regex;                     // It is empty if the member has no regular expression.
  int32_t rebalance_timeout_ms = -1;
  std::optional<std::string> server_assignor;
  std::optional<ClassicMetadata> classic;  // It is set for a member that uses JoinGroup and SyncGroup.

  size_t memory_bytes() const;
  friend bool operator==(const MemberMetadata&, const MemberMetadata&) = default;
};

// The values are stored in records.
enum class MemberState : int8_t { kStable = 0, kUnrevokedPartitions = 1, kUnreleasedPartitions = 2, kUnknown = 127 };

struct OwnedTopic {
  Uuid topic_id;
  std::vector<int32_t> partitions;  // These are sorted and unique, and there is at least one.
  std::vector<int32_t> epochs;      // It holds, for each partition, the member epoch at which it was assigned.

  friend bool operator==(const OwnedTopic&, const OwnedTopic&) = default;
};

// The topics are sorted by id.
using OwnedTopics = std::vector<OwnedTopic>;

// Returns the member epoch at which the partition was assigned, or nothing if `topics` does not contain it.
std::optional<int32_t> assignment_epoch(const OwnedTopics& topics, Uuid topic_id, int32_t partition);
// Ignores the assignment epochs.
bool same_partitions(const OwnedTopics& left, const OwnedTopics& right);
OwnedTopics with_epoch(const assignor::Assignment& assignment, int32_t epoch);

// The content of a ConsumerGroupCurrentMemberAssignment record.
struct CurrentAssignment {
  int32_t epoch = 0;
  int32_t previous_epoch = -1;
  MemberState state = MemberState::kStable;
  OwnedTopics assigned;
  OwnedTopics revoking;  // The member has been told to release these and has not confirmed it yet.

  size_t memory_bytes() const;
  friend bool operator==(const CurrentAssignment&, const CurrentAssignment&) = default;
};

// The part of the metadata that the assignor needs. The members of a group that subscribe alike share one object.
struct Subscription {
  std::vector<std::string> topic_names;
  std::string regex;

  friend auto operator<=>(const Subscription&, const Subscription&) = default;
};
using SharedSubscription = std::shared_ptr<const Subscription>;

class Group;
struct Member;

// A member is removed from its group when one of its timeouts expires.
enum class Timeout : uint8_t { kSession, kRebalance, kClassicJoin, kClassicSync };

class TimeoutListener {
 public:
  // The call may destroy the member and its group.
  virtual void timed_out(Member& member, Timeout timeout) = 0;

 protected:
  ~TimeoutListener() = default;
};

struct Member {
  Member(Group& its_group, std::string its_id, TimeoutListener& listener, MemoryGauge& memory)
      : group(its_group), id(std::move(its_id)), charge(memory), listener_(listener) {}

  bool is_classic() const { return metadata.classic.has_value(); }
  Timer& timer(Timeout timeout);

  Group& group;
  const std::string id;
  MemberMetadata metadata;
  SharedSubscription subscription;
  CurrentAssignment current;
  MemoryCharge charge;

 private:
  template <Timeout kTimeout>
  void fire() {
    listener_.timed_out(*this, kTimeout);
  }

  TimeoutListener& listener_;
  Timer session_timer_ = Timer::bind<&Member::fire<Timeout::kSession>>(this);
  Timer rebalance_timer_ = Timer::bind<&Member::fire<Timeout::kRebalance>>(this);
  Timer join_timer_ = Timer::bind<&Member::fire<Timeout::kClassicJoin>>(this);
  Timer sync_timer_ = Timer::bind<&Member::fire<Timeout::kClassicSync>>(this);
};

}  // namespace pelton::broker::consumer_group
