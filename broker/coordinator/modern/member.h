// The base of a member of a consumer, share or streams group. Its group owns it, and its stored parts change only by
// replaying records.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "broker/coordinator/group_type/group_events.h"
#include "broker/coordinator/runtime/memory_gauge.h"
#include "broker/core/metadata/snapshot.h"
#include "reactor/core/timer_wheel.h"

namespace pelton::broker::modern {

inline constexpr int32_t kJoinEpoch = 0;
inline constexpr int32_t kLeaveEpoch = -1;
inline constexpr int32_t kStaticLeaveEpoch = -2;  // A static member has left and keeps its partitions until it returns.

// A member is removed from its group when one of its timeouts expires.
enum class Timeout : uint8_t { kSession, kRebalance, kClassicJoin, kClassicSync };

// The calls that groups and members make to their protocol.
template <class Traits>
class Listener {
 public:
  virtual const CatalogSnapshot& catalog() const = 0;
  // The call may destroy the member and its group.
  virtual void timed_out(typename Traits::Member& member, Timeout timeout) = 0;
  // Reports that the group has begun or ceased to use the topic.
  virtual void topic_use_changed(typename Traits::Group& group, std::string_view topic, bool used) = 0;

 protected:
  ~Listener() = default;
};

template <class Traits>
class ModernMember {
 public:
  ModernMember(typename Traits::Group& its_group, std::string its_id, Listener<Traits>& listener, MemoryGauge& memory)
      : group(its_group), id(std::move(its_id)), charge(memory), listener_(listener) {}

  // Returns true if the member uses JoinGroup and SyncGroup, which only consumer groups allow.
  bool is_classic() const {
    if constexpr (requires { metadata.classic; }) return metadata.classic.has_value();
    return false;
  }
  broker::group::RebalanceCause cause(std::string_view reason) const {
    return {reason, id, metadata.client_id, metadata.client_host};
  }
  Timer& timer(Timeout timeout) { return timers_[std::to_underlying(timeout)]; }

  typename Traits::Group& group;
  const std::string id;
  typename Traits::Metadata metadata;
  typename Traits::Current current;
  MemoryCharge charge;

 private:
  template <Timeout kTimeout>
  void fire() {
    listener_.timed_out(static_cast<typename Traits::Member&>(*this), kTimeout);
  }

  Listener<Traits>& listener_;
  std::array<Timer, 4> timers_{Timer::bind<&ModernMember::template fire<Timeout::kSession>>(this),
                               Timer::bind<&ModernMember::template fire<Timeout::kRebalance>>(this),
                               Timer::bind<&ModernMember::template fire<Timeout::kClassicJoin>>(this),
                               Timer::bind<&ModernMember::template fire<Timeout::kClassicSync>>(this)};
};

}  // namespace pelton::broker::modern
