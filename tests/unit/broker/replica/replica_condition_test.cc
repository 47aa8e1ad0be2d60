// Tests the state machines of a replica, and that they agree with their table of transitions.
#include "broker/replica/rules/replica_condition.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <functional>
#include <optional>
#include <set>
#include <vector>

#include "broker/replica/rules/transitions.h"
#include "tests/unit/broker/replica/announcements.h"

namespace pelton::broker::replica_condition_test {
namespace {

using C = ReplicaCondition;
using Event = std::function<void(C&)>;

class ReplicaTransitions : public testing::Test {
 protected:
  ReplicaTransitions() {
    replica_change_observer = [](const ReplicaChange& change) { rows.insert(find_transition(change)); };
  }
  ~ReplicaTransitions() override { replica_change_observer = nullptr; }

  static void explore(const C& condition, const std::vector<Event>& events, int depth) {
    for (const Event& event : events) {
      C next = condition;
      event(next);
      if (depth > 1) explore(next, events, depth - 1);
    }
  }

  static inline std::set<std::optional<size_t>> rows;
};

// Each event has the precondition that its caller checks.
TEST_F(ReplicaTransitions, ShortHistoriesTakeAllListedTransitionsAndNoOther) {
  using Fence = FetchFence::State;
  using enum GapSearch::State;
  const auto when = [](auto holds, auto event) -> Event {
    return [=](C& c) {
      if (holds(c)) event(c);
    };
  };
  const auto verified = [](C& c) { return c.verified(); };
  const auto complete = [](C& c) { return c.complete(); };
  const auto catches_up = [](C& c) { return c.trust().state() == Trust::State::kCatchingUp; };
  const auto stopped = [](C& c) { return c.fence().stops_fetching(); };
  const auto fence_is = [](Fence state) { return [=](C& c) { return c.fence().state() == state; }; };
  const Event load = [](C& c) { c.on_loaded(1, 1); };
  const std::vector<std::vector<Event>> machines = {
      {load, when(complete, [](C& c) { c.on_found_unverified(std::nullopt); }),
       when(complete, [](C& c) { c.on_found_joining(); }),
       when(verified, [](C& c) { c.on_withdrawn(ignored_announcements); }),
       [](C& c) { c.on_catch_up_needed(1, ignored_announcements); },
       when(catches_up, [](C& c) { c.on_caught_up(ignored_announcements); }),
       when(std::not_fn(verified), [](C& c) { c.on_excluded(); }), [](C& c) { c.on_completed(); },
       [](C& c) { c.on_adopted(); }},
      {[](C& c) { c.refill().on_copies_differ(); }, [](C& c) { c.refill().on_missed_deletions(ignored_announcements); },
       [](C& c) { c.refill().on_repaired(); }, [](C& c) { c.refill().on_leader_changed(); }},
      {when(std::not_fn(stopped), [](C& c) { c.fence().on_fetch(); }),
       when(stopped, [](C& c) { c.fence().on_resume(ignored_announcements); }),
       when(fence_is(Fence::kFetching), [](C& c) { c.fence().on_stop(ignored_announcements); }),
       when(fence_is(Fence::kStopping), [](C& c) { c.fence().on_last_fetch_handled(ignored_announcements); }),
       when(fence_is(Fence::kStopped), [](C& c) { c.fence().on_incomplete_id_sent(); })},
      {load, [](C& c) { c.gaps().on_finding(false, 1); },
       [](C& c) { c.gaps().on_attempt_failed(kNoCopy, {}, ignored_announcements); },
       [](C& c) { c.gaps().on_attempt_failed(kBlocked, {}, ignored_announcements); },
       when([](C& c) { return c.gaps().state() != kNoCopy; },
            [](C& c) { c.gaps().on_attempt_failed(kUnanswered, {}, ignored_announcements); })},
      {load, [](C& c) { c.reload().on_marker_copied(ignored_announcements); }, [](C& c) { c.reload().on_began(1); }},
      {[](C& c) { c.on_impaired(Impairment::kStalled, ignored_announcements); },
       [](C& c) { c.on_recovered(ignored_announcements); }}};
  rows.clear();
  for (const std::vector<Event>& events : machines) explore({}, events, 5);
  EXPECT_FALSE(rows.contains(std::nullopt));
  // A follower's steps need a leader, so `cluster_sim_test --transitions` covers them.
  const auto steps = std::ranges::count(kReplicaTransitions, ReplicaEvent::kFollowerStep, &ReplicaTransition::event);
  EXPECT_EQ(std::ssize(rows) + steps, std::ssize(kReplicaTransitions));
}

TEST_F(ReplicaTransitions, AFetchBehindTheFenceIsNotListed) {
  FetchFence fence;
  fence.on_fetch();
  fence.on_stop(ignored_announcements);
  rows.clear();
  fence.on_fetch();
  EXPECT_TRUE(rows.contains(std::nullopt));
}

TEST(ReplicaState, AWithdrawnLeaderStartsWithoutEvidence) {
  C condition;
  condition.on_found_joining();
  condition.trust().on_progress(/*behind=*/false);
  condition.on_withdrawn(ignored_announcements);
  EXPECT_TRUE(!condition.verified() && condition.trust().partial()->behind);
}

TEST(ReplicaState, AVerifiedCopyKeepsItsSpaceLimitUntilItHasJoined) {
  C condition;
  condition.on_found_unverified(std::nullopt);
  condition.space().max_bytes = 7;
  condition.on_excluded();
  condition.on_loaded(1, 1);
  EXPECT_TRUE(condition.verified() && !condition.complete());
  EXPECT_EQ(condition.space().max_bytes, 7);
  condition.on_completed();
  EXPECT_TRUE(condition.complete());
}

TEST(ReplicaState, OnlyTheFirstComparisonCanShowAMoveByHand) {
  C condition;
  condition.on_found_unverified(7);
  condition.on_loaded(1, 1);
  EXPECT_EQ(condition.trust().partial()->moved_end, 7);
  condition.trust().on_compared();
  EXPECT_EQ(condition.trust().partial()->moved_end, std::nullopt);
}

TEST(ReplicaState, AFindingCancelsAnAcceptedLoss) {
  GapSearch search;
  search.on_loss_accepted({3, 5});
  search.on_finding(/*is_first=*/false, 1);
  EXPECT_FALSE(search.accepted());
}

TEST(ReplicaState, APlannedReloadExplainsOneFailure) {
  PlannedReload reload;
  EXPECT_FALSE(reload.on_log_failed());
  reload.on_began(1);
  EXPECT_TRUE(reload.on_log_failed());
  EXPECT_FALSE(reload.on_log_failed());
}

TEST(ReplicaCondition, AnnouncesOnlyTheFirstCauseOfAnImpairment) {
  ReplicaCondition condition;
  Announcements announcements;
  condition.on_impaired(Impairment::kStalled, announcements);
  condition.on_impaired(Impairment::kFailed, announcements);
  EXPECT_EQ(announcements.count, 1);
  EXPECT_EQ(condition.impairment(), Impairment::kFailed);
  condition.on_recovered(announcements);
  EXPECT_EQ(announcements.count, 2);
}

}  // namespace
}  // namespace pelton::broker::replica_condition_test
