#include "tools/cli/rules/loss_plan.h"

#include <gtest/gtest.h>

#include <cstdint>

#include "tools/cli/rules/cluster_state.h"

namespace pelton::cli::loss_plan_test {
namespace {

using client::CopyIntegrity;
using enum client::CopyState;

CopyIntegrity lacking(int64_t begin, int64_t end) {
  return {.state = kElectable, .can_accept_loss = true, .lack = {begin, end}, .lack_offsets = end - begin};
}

TEST(LossPlan, NamesTheBrokersThatMayHaveTheRecords) {
  const IntegrityByBroker reports = {{1, lacking(5, 9)},
                                     {2, {.has_damage = true}},
                                     {3, {.state = kElectable, .intact = true}},
                                     {4, {.state = kOffline, .can_accept_loss = true}},
                                     {5, {}}};
  EXPECT_EQ(holding_of(reports, 1), Holding::kLacksRecords);
  EXPECT_EQ(holding_of(reports, 2), Holding::kCannotAccept);
  EXPECT_EQ(holding_of(reports, 3), Holding::kIntact);
  EXPECT_EQ(holding_of(reports, 4), Holding::kUnusable);
  EXPECT_EQ(holding_of(reports, 5), Holding::kCannotReport);
  EXPECT_EQ(holding_of(reports, 6), Holding::kDown);
  EXPECT_EQ(possible_holders({1, 2, 3, 4, 5, 6}, reports), (BrokerIds{3, 4, 5, 6}));
}

TEST(LossPlan, ATieredHoleIsALackAlthoughTheLocalLogIsIntact) {
  CopyIntegrity leader = lacking(5, 9);
  leader.intact = true;
  EXPECT_EQ(holding_of({{1, leader}}, 1), Holding::kLacksRecords);
  EXPECT_TRUE(has_complete_local_log(leader)) << "the hole must not block a rolling restart";
  EXPECT_FALSE(has_complete_local_log(lacking(5, 9)));
  EXPECT_FALSE(has_complete_local_log({.state = kUnverified, .intact = true}));
}

TEST(LossPlan, WaitsUntilAnOpenLogReportsNoRange) {
  const client::OffsetRange shown{5, 9};
  EXPECT_EQ(acceptance_of(lacking(7, 9), shown), Acceptance::kPending);
  EXPECT_EQ(acceptance_of({.state = kBusy}, shown), Acceptance::kPending);
  EXPECT_EQ(acceptance_of({.state = kOffline}, shown), Acceptance::kPending);
  EXPECT_EQ(acceptance_of(lacking(5, 10), shown), Acceptance::kOtherRange);
  EXPECT_EQ(acceptance_of({.state = kElectable, .intact = true}, shown), Acceptance::kDone);
}

}  // namespace
}  // namespace pelton::cli::loss_plan_test
