#include "broker/core/config/shared_budgets.h"

#include <algorithm>

#include "broker/core/config/broker_config.h"
#include "broker/core/config/request_size.h"

namespace pelton::broker {
namespace {

constexpr size_t kGuaranteedCoordinatorBytes = size_t{1} << 20;
constexpr size_t kGuaranteedSessionBytes = size_t{16} << 10;
// The coordinators keep the last 1/4 of their limit for established keys.
constexpr size_t kCoverLastQuarter = 134;
// Backpressure begins at half of the limit.
constexpr size_t kCoverSecondHalf = 200;

// Requests in flight need memory on every shard, so each shard keeps half of its equal share.
SharedBudget traffic_budget(size_t shards, size_t equal_share, size_t max_share) {
  if (max_share <= equal_share) return SharedBudget({.guaranteed = equal_share});
  const size_t total = std::max(shards * equal_share, kMaxEqualShares * max_share);
  const size_t guaranteed = equal_share / 2;
  return SharedBudget({.guaranteed = guaranteed,
                       .max_loan = max_share - guaranteed,
                       .pool = total - shards * guaranteed,
                       .cover_percent = kCoverSecondHalf});
}

// Lasting state can be concentrated on a few shards, which must be able to use all of the budget. The guarantees of
// the other shards are part of their fixed cost.
SharedBudget state_budget(size_t shards, size_t total, size_t guaranteed, size_t cover_percent = 100) {
  const size_t max_share = std::max(total / std::min(shards, kMaxEqualShares), guaranteed);
  if (shards <= kMaxEqualShares) return SharedBudget({.guaranteed = max_share});
  const size_t max_loan = max_share - guaranteed;
  return SharedBudget({.guaranteed = guaranteed,
                       .max_loan = max_loan,
                       .pool = kMaxEqualShares * max_loan,
                       .cover_percent = cover_percent});
}

// A response that exceeds its limit fails instead of waiting, so each shard keeps all of its equal share.
SharedBudget large_response_budget(const MemoryBudgets& equal, const MemoryBudgets& largest) {
  constexpr size_t kConcurrentLoans = 2;
  const size_t guaranteed = std::max(equal.large_response, equal.request_memory);
  const size_t max_loan = std::max({guaranteed, largest.large_response, largest.request_memory}) - guaranteed;
  return SharedBudget({.guaranteed = guaranteed, .max_loan = max_loan, .pool = kConcurrentLoans * max_loan});
}

FramePermits frame_permits(const BrokerConfig& config, size_t memory, size_t shards) {
  if (shards <= kMaxEqualShares) return FramePermits(FramePermits::Terms{});
  const size_t affordable = memory / 4 / peak_of_request(config.socket_request_max_bytes);
  const auto request_bytes = static_cast<size_t>(default_request_size(config, memory, shards));
  return FramePermits({.allowance = sizeof(int32_t) + request_bytes, .permits = std::max(affordable, kMaxEqualShares)});
}

}  // namespace

SharedBudgets shared_budgets(const BrokerConfig& config, size_t shards, const HostLimits& host) {
  const MemoryBudgets equal = memory_budgets(config, shards, host);
  const MemoryBudgets largest = memory_budgets(config, std::min(shards, kMaxEqualShares), host);
  const auto slots = static_cast<size_t>(config.max_fetch_sessions);
  return {.receive_buffers = traffic_budget(shards, equal.receive_buffers, largest.receive_buffers),
          .read_buffers = traffic_budget(shards, equal.read_buffers, largest.read_buffers),
          .request_memory = traffic_budget(shards, equal.request_memory, largest.request_memory),
          .large_responses = large_response_budget(equal, largest),
          .groups = state_budget(shards, equal.groups, kGuaranteedCoordinatorBytes, kCoverLastQuarter),
          .share_state = state_budget(shards, equal.groups / 2, kGuaranteedCoordinatorBytes, kCoverLastQuarter),
          .transactions = state_budget(shards, equal.transactions, kGuaranteedCoordinatorBytes, kCoverLastQuarter),
          .session_slots = state_budget(shards, slots, slots > 0 && slots < kMaxEqualShares ? 1 : 0),
          .session_bytes = state_budget(shards, equal.fetch_sessions, kGuaranteedSessionBytes),
          .subscriptions = state_budget(shards, equal.subscriptions, kGuaranteedSessionBytes),
          .frame_permits = frame_permits(config, equal.memory, shards)};
}

}  // namespace pelton::broker
