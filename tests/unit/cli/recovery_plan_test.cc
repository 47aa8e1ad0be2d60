#include "tools/cli/rules/recovery_plan.h"

#include <gtest/gtest.h>

#include <string>

namespace pelton::cli::recovery_plan_test {
namespace {

using enum client::CopyState;

// Returns the leader, or else the refusal.
std::string outcome(const CopiesByBroker& copies, bool force = false) {
  const RecoveryPlan plan = plan_recovery({1, 2, 3}, copies, force);
  return plan.refusal.empty() ? std::to_string(plan.order.front()) : plan.refusal;
}

TEST(RecoveryPlan, RanksByEpochAndThenByEnd) {
  const CopiesByBroker copies{{1, {kElectable, 1, 90}}, {2, {kElectable, 2, 10}}, {3, {kElectable, 2, 30}}};
  EXPECT_EQ(plan_recovery({1, 2, 3}, copies, false).order, (BrokerIds{3, 2, 1}));
}

TEST(RecoveryPlan, ComparesEndsIfAnEpochIsUnknown) {
  EXPECT_EQ(outcome({{1, {kElectable, 4, 10}}, {2, {kUnknown, -1, 30}}}), "2");
  EXPECT_EQ(outcome({{1, {kUnknown, -1, 5}}, {2, {kElectable, 0, 10}}}), "2");
}

TEST(RecoveryPlan, PrefersAnUnverifiedCopyOnlyIfItIsAhead) {
  EXPECT_EQ(outcome({{1, {kUnverified, 0, 10}}, {2, {kElectable, 0, 10}}}), "2");
  EXPECT_EQ(outcome({{1, {kUnverified, 0, 11}}, {2, {kElectable, 0, 10}}}), "1");
  EXPECT_EQ(outcome({{1, {kMissing}}, {2, {kMissing}}, {3, {kUnverified, 0, 1}}}), "3");
}

TEST(RecoveryPlan, NeedsForceUnlessEveryBrokerHasNothing) {
  CopiesByBroker copies{{1, {kMissing}}, {2, {kMissing}}};
  EXPECT_TRUE(outcome(copies).starts_with("broker 3 cannot report"));
  EXPECT_EQ(outcome(copies, true), "1");
  for (const client::ReplicaCopy doubtful :
       {client::ReplicaCopy{kMissing, -1, -1, true}, {kOffline}, {kBusy}, {kUnknown}, {kDamaged}}) {
    copies[3] = doubtful;
    EXPECT_TRUE(outcome(copies).contains("--force"));
    EXPECT_EQ(outcome(copies, true), doubtful.state == kDamaged ? "3" : "1");
  }
  copies[3] = {kMissing};
  EXPECT_EQ(outcome(copies), "1");
}

TEST(RecoveryPlan, AnEmptyElectableCopyIsNoBetterThanAMissingOne) {
  CopiesByBroker copies{{1, {kMissing}}, {2, {kElectable, -1, 0}}};
  EXPECT_TRUE(outcome(copies).contains("--force"));
  EXPECT_EQ(outcome(copies, true), "2");
  copies[3] = {kMissing};
  EXPECT_EQ(outcome(copies), "2");
}

TEST(RecoveryPlan, ForceNeedsARunningBroker) { EXPECT_EQ(outcome({}, true), "broker 1 cannot report; start it"); }

TEST(RecoveryPlan, OnlyBrokersThatReportCopyFromEachOther) {
  EXPECT_TRUE(keeps_records({1, 2}, {{1, {kElectable, 0, 10}}, {2, {kElectable, 0, 30}}}, 2));
  EXPECT_TRUE(keeps_records({1, 2}, {{1, {kMissing}}, {2, {kUnknown, 0, 30}}}, 2));
  EXPECT_TRUE(keeps_records({1, 2}, {{1, {kUnverified, 0, 10}}, {2, {kElectable, 0, 30}}}, 2));
  EXPECT_FALSE(keeps_records({1, 2}, {{1, {kUnverified, 0, 10}}, {2, {kUnknown, 0, 30}}}, 2));
  EXPECT_FALSE(keeps_records({1, 2}, {{1, {kUnknown, 0, 10}}, {2, {kElectable, 0, 30}}}, 2));
  EXPECT_FALSE(keeps_records({1, 2}, {{1, {kElectable, 0, 10}}, {2, {kUnknown, 0, 30}}}, 2));
}

TEST(RecoveryPlan, AnOnlyReplicaThatWasNeverFilledNeedsForce) {
  const CopiesByBroker copies{{2, {.state = client::CopyState::kUnverified, .end_offset = 0}}};
  EXPECT_TRUE(plan_recovery({2}, copies, /*force=*/false).refusal.contains("-stray"));
  EXPECT_EQ(plan_recovery({2}, copies, /*force=*/true).refusal, "");
}

}  // namespace
}  // namespace pelton::cli::recovery_plan_test
