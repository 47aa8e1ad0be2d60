// The budgets from which all shards of a broker draw. See "Sharing between shards" in docs/limits.md.
#pragma once

#include <cstddef>

#include "broker/core/config/frame_permits.h"
#include "broker/core/config/resources.h"
#include "reactor/core/shared_budget.h"

namespace pelton::broker {

// Up to this many shards divide each budget equally. On a larger broker, a shard can borrow up to the share that it
// would have among this many, so the clients of one shard cannot exhaust a budget.
inline constexpr size_t kMaxEqualShares = 4;

struct SharedBudgets {
  SharedBudget receive_buffers;
  SharedBudget read_buffers;
  SharedBudget request_memory;
  SharedBudget large_responses;
  SharedBudget groups;
  SharedBudget share_state;
  SharedBudget transactions;
  SharedBudget session_slots;
  SharedBudget session_bytes;
  SharedBudget subscriptions;
  FramePermits frame_permits;
};

SharedBudgets shared_budgets(const BrokerConfig& config, size_t shards, const HostLimits& host = host_limits());

}  // namespace pelton::broker
