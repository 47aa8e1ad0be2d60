// Enumerates the rule for what a follower may acknowledge.
#include "broker/replica/rules/follow_state.h"

#include <gtest/gtest.h>

#include <cstdint>
#include <optional>

#include "tests/unit/broker/replica/enumeration.h"

namespace pelton::broker::follow_state_test {
namespace {

using namespace enumeration;
using enum FollowState;

// Visits every log with offsets up to 3, in every role, after every earlier grant.
template <class Visit>
void for_each_step(FollowState state, Visit visit) {
  using L = FollowerLog;
  using G = GrantFacts;
  for (const L& log : Combinations<L>({.end = 3})
                          .vary(&L::written_end, {1, 2, 3})
                          .vary(&L::durable_end, {0, 1, 2, 3})
                          .vary(&L::leader_high_watermark, {-1, 2, 3, 4})
                          .vary(&L::synced_topic)
                          .vary(&L::in_isr)
                          .vary(&L::can_queue_write)
                          .vary(&L::disk_is_behind)) {
    if (log.durable_end > log.written_end) continue;
    for (G facts : Combinations<G>({.state = state, .log = log, .written_responses = log.written_end})
                       .vary(&G::window, {1, 2, 12})
                       .vary(&G::verified)
                       .vary(&G::sparing)
                       .vary(&G::admitted)) {
      for (int64_t acknowledged = 0; acknowledged <= log.written_end; ++acknowledged) {
        for (const int64_t limit : {3, 20}) {
          facts.last = {acknowledged, limit};
          visit(facts, next_grant(facts));
        }
      }
    }
  }
}

int64_t stored_end(const FollowerLog& log) { return log.synced_topic ? log.durable_end : log.written_end; }

TEST(FollowState, OnlyTwoStatesAcknowledgeAnything) {
  for (const FollowState state : {kUnassigned, kIdle, kProbing, kAppending, kQuerying, kPaused, kMoving}) {
    for_each_step(state, [](const GrantFacts&, const GrantStep& step) {
      ASSERT_TRUE(!step.grant && step.wait == DiskWait::kNone);
    });
  }
}

TEST(FollowState, ANewOffsetIsStoredUnlessItCanNeitherCommitNorAdmit) {
  for (const FollowState state : {kStoring, kStreaming}) {
    for_each_step(state, [](const GrantFacts& facts, const GrantStep& step) {
      if (!step.grant || step.grant->acknowledged <= stored_end(facts.log)) return;
      if (facts.state == kStreaming && step.grant->acknowledged == facts.last.acknowledged) return;
      ASSERT_TRUE(!facts.log.in_isr && step.grant->acknowledged < facts.log.leader_high_watermark);
    });
  }
}

TEST(FollowState, AProbeNamesTheEndOfTheLogAsSoonAsItMay) {
  for_each_step(kStoring, [](const GrantFacts& facts, const GrantStep& step) {
    const FollowerLog& log = facts.log;
    DiskWait wait = log.written_end < log.end ? DiskWait::kWrite : DiskWait::kNone;
    if (!may_run_ahead(log) && wait == DiskWait::kNone && stored_end(log) < log.end) wait = DiskWait::kSync;
    if (may_run_ahead(log) && log.can_queue_write) wait = DiskWait::kNone;
    if (may_run_ahead(log) && log.disk_is_behind) wait = DiskWait::kWriteback;
    ASSERT_EQ(step.wait, wait);
    ASSERT_EQ(step.grant, wait == DiskWait::kNone && facts.admitted ? std::optional(StreamGrant{3, 1}) : std::nullopt);
  });
}

TEST(FollowState, AStreamNeverGoesBackOrBeyondWhatIsWritten) {
  for_each_step(kStreaming, [](const GrantFacts& facts, const GrantStep& step) {
    const StreamGrant grant = step.grant.value_or(facts.last);
    ASSERT_GE(grant.acknowledged, facts.last.acknowledged);
    ASSERT_GE(grant.response_limit, facts.last.response_limit);
    ASSERT_LE(grant.acknowledged, facts.log.written_end);
  });
}

TEST(FollowState, AStreamWaitsForItsDiskOrContinues) {
  for_each_step(kStreaming, [](const GrantFacts& facts, const GrantStep& step) {
    if (step.wait != DiskWait::kNone) return;
    ASSERT_EQ(step.grant.value().acknowledged, facts.log.end);
    ASSERT_TRUE(step.grant->response_limit > facts.written_responses || !facts.admitted);
  });
}

TEST(FollowState, AMemberAcknowledgesEachSyncAtOnce) {
  for_each_step(kStreaming, [](const GrantFacts& facts, const GrantStep& step) {
    if (!facts.log.in_isr || !facts.verified || facts.sparing) return;
    ASSERT_GE(step.grant.value_or(facts.last).acknowledged, facts.log.durable_end);
  });
}

TEST(FollowState, OnlyProgressOfTheDiskAndRoomInItsBudgetRaiseTheLimit) {
  for_each_step(kStreaming, [](const GrantFacts& facts, const GrantStep& step) {
    const FollowerLog& log = facts.log;
    const StreamGrant grant = step.grant.value_or(facts.last);
    if (grant.response_limit == facts.last.response_limit) return;
    ASSERT_TRUE(facts.admitted);
    ASSERT_LE(grant.response_limit, facts.written_responses + (facts.sparing ? 1 : facts.window));
    ASSERT_TRUE(may_run_ahead(log) ? !log.disk_is_behind
                                   : grant.acknowledged > facts.last.acknowledged || grant.acknowledged == log.end);
  });
}

TEST(FollowState, AnUnverifiedCopyReachesTheHighWatermarkOnlyWithItsWholeLog) {
  for_each_step(kStreaming, [](const GrantFacts& facts, const GrantStep& step) {
    if (facts.verified || may_run_ahead(facts.log) || !step.grant) return;
    ASSERT_EQ(step.grant->acknowledged, facts.log.end);
  });
}

}  // namespace
}  // namespace pelton::broker::follow_state_test
