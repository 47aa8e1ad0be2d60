// Tests the comparison after an unclean election with the histories of docs/design/replicas.md, and with all short
// logs.
#include "broker/replica/rules/recovery_rules.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tests/unit/broker/replica/enumeration.h"

namespace pelton::broker::recovery_rules_test {
namespace {

using namespace enumeration;
using enum RecoveryStep::Action;
using enum RecoveryStep::Obstacle;

// A log is written as the leader epoch of each record, so "1122" has the offsets 0 to 3.
RecoveringLeader leader_with(std::string_view log, int64_t high_watermark, int32_t elected_in) {
  RecoveringLeader leader{.leader_epoch = elected_in,
                          .end = {log.empty() ? -1 : log.back() - '0', std::ssize(log)},
                          .high_watermark = high_watermark,
                          .replicas = 3,
                          .min_insync_replicas = 2};
  for (size_t offset = 0; offset < log.size(); ++offset)
    leader.epochs.assign(log[offset] - '0', static_cast<int64_t>(offset));
  return leader;
}

CopyReport report_to(const RecoveringLeader& leader, std::string_view log, int64_t high_watermark) {
  const RecoveringLeader other = leader_with(log, high_watermark, 0);
  return {.state = CopyState::kElectable,
          .end = other.end,
          .high_watermark = high_watermark,
          .common = other.epochs.end_of(leader.end.epoch, other.end.offset)};
}

// This follows LeaderRecovery::compare().
RecoveryStep decide(const RecoveringLeader& leader, const ReportsByBroker& reports, int stalls = 0) {
  for (const auto& [id, report] : reports) {
    if (const auto fork = yield_offset(leader, reports, report)) return {kTruncate, id, *fork};
  }
  return compare_logs(leader, reports, update_known_commit(leader, reports, {}), stalls);
}

RecoveryStep decide(const RecoveringLeader& leader, std::string_view other, int64_t high_watermark) {
  return decide(leader, {{2, report_to(leader, other, high_watermark)}});
}

RecoveryStep withdrawal(RecoveryStep::Obstacle obstacle) {
  return {.action = kWithdraw, .broker = 2, .obstacle = obstacle};
}

TEST(RecoveryRules, TheHistoriesOfTheDesignPage) {
  EXPECT_EQ(decide(leader_with("111", 2, 2), "11", 2), RecoveryStep{kLead});
  EXPECT_EQ(decide(leader_with("11", 2, 3), "1112", 4), (RecoveryStep{kCopy, 2}));
  EXPECT_EQ(decide(leader_with("111", 2, 3), "1122", 4), withdrawal(kDiverged));
  EXPECT_EQ(decide(leader_with("111", 2, 3), "112", 2), (RecoveryStep{kTruncate, 2, 2}));
  EXPECT_EQ(decide(leader_with("111", 3, 3), "112", 2), withdrawal(kDiverged));
  EXPECT_EQ(decide(leader_with("111", 2, 5), "112", 2), RecoveryStep{kLead});
  EXPECT_EQ(decide(leader_with("112", 2, 5), "111", 3), (RecoveryStep{kTruncate, 2, 2}));
  EXPECT_EQ(decide(leader_with("112", 2, 4), "111", 3), RecoveryStep{kLead});

  RecoveringLeader leader = leader_with("111", 2, 5);
  const CopyReport diverged = report_to(leader, "112", 2);
  EXPECT_EQ(decide(leader, {{2, diverged}, {3, diverged}}), (RecoveryStep{kTruncate, 2, 2}));
  leader.min_insync_replicas = 1;
  EXPECT_EQ(decide(leader, {{2, diverged}, {3, diverged}}), RecoveryStep{kLead});

  leader = leader_with("113", 3, 4);
  EXPECT_EQ(decide(leader, "111", 3), RecoveryStep{kLead});
  leader.unconfirmed_epoch = true;
  EXPECT_EQ(decide(leader, "111", 3), (RecoveryStep{kTruncate, 2, 2}));
}

TEST(RecoveryRules, ALeaderCannotCopyFromApacheKafka) {
  RecoveringLeader leader = leader_with("11", 2, 2);
  const CopyReport ahead{.state = CopyState::kUnknown, .high_watermark = 3};
  EXPECT_EQ(decide(leader, {{2, ahead}}), withdrawal(kCommitted));
  leader.synced_topic = false;
  EXPECT_EQ(decide(leader, {{2, ahead}}), RecoveryStep{kLead});
  EXPECT_EQ(decide(leader, {{2, {.state = CopyState::kUnknown, .supersedes = true}}}), withdrawal(kCannotCopy));
}

TEST(RecoveryRules, SourcesAlternateUntilTheThirdStall) {
  const RecoveringLeader leader = leader_with("1", 1, 2);
  const ReportsByBroker reports{{2, report_to(leader, "11", 2)}, {3, report_to(leader, "11", 2)}};
  for (const int stalls : {0, 1, 2})
    EXPECT_EQ(decide(leader, reports, stalls), (RecoveryStep{kCopy, 2 + (stalls % 2)}));
  EXPECT_EQ(decide(leader, reports, 3).obstacle, kNoProgress);
}

TEST(RecoveryRules, OnlyAPageCacheTopicRetractsAReportedCommit) {
  for (const bool synced : {false, true}) {
    RecoveringLeader leader = leader_with("1", 1, 2);
    leader.synced_topic = synced;
    EXPECT_EQ(compare_logs(leader, {}, update_known_commit(leader, {}, {3, 2}), 0), withdrawal(kCommitted));
    EXPECT_EQ(update_known_commit(leader, {{2, report_to(leader, "1", 1)}}, {3, 2}).offset, synced ? 3 : 1);
  }
}

// Returns every log of up to 4 records in the epochs 1 to 3.
std::vector<std::string> short_logs() {
  std::vector<std::string> logs{""};
  for (size_t i = 0; logs[i].size() < 4; ++i) {
    for (char epoch = logs[i].empty() ? '1' : logs[i].back(); epoch <= '3'; ++epoch) logs.push_back(logs[i] + epoch);
  }
  return logs;
}

void check_pair(const std::string& own, const std::string& other, int64_t fork) {
  for (int64_t own_commit = 0; own_commit <= std::ssize(own); ++own_commit) {
    for (int64_t other_commit = 0; other_commit <= std::ssize(other); ++other_commit) {
      for (const int32_t elected_in : {4, 5, 6}) {
        const RecoveryStep step = decide(leader_with(own, own_commit, elected_in), other, other_commit);
        if (other.starts_with(own) || own.starts_with(other)) {
          ASSERT_EQ(step.action, other.size() > own.size() ? kCopy : kLead);
          continue;
        }
        ASSERT_NE(step.action, kCopy) << "a diverged log is never continued";
        ASSERT_TRUE(step.action != kTruncate || step.fork >= own_commit) << "committed records are never dropped";
        ASSERT_FALSE(step.action == kLead && other.back() > own.back() && other_commit > fork)
            << "a leader never ignores the commits of a later epoch";
      }
    }
  }
}

TEST(RecoveryRules, NoPairOfShortLogsLosesACommit) {
  for (const std::string& own : short_logs()) {
    for (const std::string& other : short_logs()) {
      const auto [own_rest, other_rest] = std::ranges::mismatch(own, other);
      // One leader writes each epoch, so two logs share none after their fork.
      const auto is_shared = [&](char epoch) { return std::count(other_rest, other.end(), epoch) > 0; };
      if (std::any_of(own_rest, own.end(), is_shared)) continue;
      ASSERT_NO_FATAL_FAILURE(check_pair(own, other, own_rest - own.begin())) << own << " and " << other;
    }
  }
}

TEST(RecoveryRules, TheWaitsHaveTheirLimits) {
  using S = SilentReplica;
  for (const S& replica : Combinations<S>()
                              .vary(&S::active)
                              .vary(&S::survey_expired)
                              .vary(&S::unfenced_for_ns, {std::nullopt, 0, 10 * kSecondNs})) {
    EXPECT_EQ(awaits_report(replica), replica.unfenced_for_ns == 0U || (replica.active && !replica.survey_expired));
  }
  EXPECT_TRUE(awaits_restart((120 * kSecondNs) - 1));
  EXPECT_FALSE(awaits_restart(120 * kSecondNs));
}

TEST(RecoveryRules, ACopyEndsWhenItsTargetIsWritten) {
  using enum RecoveryCopyState;
  const auto judge = [](int64_t end, int64_t written_end, bool expired) {
    return judge_recovery_copy({{1, end}, {1, 5}, written_end, /*reached=*/3, expired});
  };
  EXPECT_EQ(judge(5, 5, true), kComplete);
  EXPECT_EQ(judge(5, 4, true), kAdvanced);
  EXPECT_EQ(judge(3, 3, false), kWaiting);
  EXPECT_EQ(judge(3, 3, true), kStalled);
}

}  // namespace
}  // namespace pelton::broker::recovery_rules_test
