#include "broker/core/config/shared_budgets.h"

#include <gtest/gtest.h>

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>

#include "broker/core/config/broker_config.h"
#include "broker/data/fetch/fetch_session.h"

namespace pelton::broker::shared_budgets_test {
namespace {

constexpr size_t kMiB = size_t{1} << 20;
using B = SharedBudgets;

SharedBudgets budgets_for(size_t memory_mib, size_t shards) {
  BrokerConfig config;
  config.memory_bytes = static_cast<int64_t>(memory_mib * kMiB);
  return shared_budgets(config, shards, {});
}

// Returns the sum that `shards` shards get if each in turn uses all that it can.
size_t exhaust(SharedBudget& budget, size_t shards) {
  std::deque<BudgetAccount> accounts;
  size_t total = 0;
  while (accounts.size() < shards) {
    BudgetAccount& account = accounts.emplace_back(budget);
    account.set_used(account.limit());
    total += account.used();
  }
  return total;
}

TEST(SharedBudgets, AShardGetsAsMuchAsOnFourShards) {
  constexpr std::array kAll{&B::receive_buffers, &B::read_buffers, &B::request_memory, &B::large_responses,
                            &B::groups,          &B::share_state,  &B::transactions,   &B::session_slots,
                            &B::session_bytes,   &B::subscriptions};
  for (const size_t memory_mib : {1024, 4096, 262'144}) {
    for (const size_t shards : {5, 64, 192}) {
      SharedBudgets few = budgets_for(memory_mib, 4);
      SharedBudgets many = budgets_for(memory_mib, shards);
      for (size_t index = 0; index < kAll.size(); ++index) {
        EXPECT_EQ(exhaust(many.*kAll[index], 1), exhaust(few.*kAll[index], 1))
            << "budget " << index << ", " << memory_mib << " MiB, " << shards << " shards";
      }
    }
  }
}

TEST(SharedBudgets, TotalsHold) {
  SharedBudgets budgets = budgets_for(4096, 64);
  EXPECT_EQ(exhaust(budgets.receive_buffers, 64), 768 * kMiB);
  EXPECT_EQ(exhaust(budgets.request_memory, 64), 512 * kMiB);
  EXPECT_EQ(exhaust(budgets.groups, 4), 512 * kMiB);
  EXPECT_EQ(exhaust(budgets.groups, 64), (512 + 60) * kMiB);
  EXPECT_EQ(exhaust(budgets.transactions, 64), (512 + 60) * kMiB);
  EXPECT_EQ(exhaust(budgets.session_slots, 64), 1000U);
}

TEST(SharedBudgets, StaleSessionsMakeRoomForOtherShards) {
  constexpr uint64_t kStaleNs = 121'000'000'000;
  SharedBudgets budgets = budgets_for(4096, 192);
  std::deque<FetchSessions> full;
  while (full.size() < 4) {
    FetchSessions& sessions = full.emplace_back(budgets, 1000, 192);
    for (uint64_t id = 1; id <= 251; ++id) sessions.create(id, 0, 1, 0);
    ASSERT_EQ(sessions.size(), 250U);
  }
  FetchSessions late(budgets, 1000, 192);
  EXPECT_NE(late.create(1, 0, 1, 0, /*privileged=*/true), nullptr);
  late.close(1);
  full[0].return_borrowed(kStaleNs);
  EXPECT_EQ(full[0].evictions(), 0U) << "no shard has reported a shortage";
  EXPECT_EQ(late.create(2, 0, 1, 0), nullptr);
  full[1].return_borrowed(0);
  EXPECT_EQ(full[1].evictions(), 0U) << "the sessions are in use";
  full[0].return_borrowed(kStaleNs);
  EXPECT_NE(late.create(2, kStaleNs, 1, 0), nullptr);
}

}  // namespace
}  // namespace pelton::broker::shared_budgets_test
