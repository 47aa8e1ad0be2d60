// The transitions that the state machines of replica_condition.h and follow_state.h may take
// (docs/design/replicas.md#states).
//
// Only tests check them, through the observer. A mistake in this table therefore cannot stop a released broker.
//
// The cluster simulation fails at any other transition, and its long run fails if a listed one never occurs.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <utility>

#include "broker/replica/rules/follow_state.h"
#include "broker/replica/rules/replica_condition.h"

namespace pelton::broker {

// Each event belongs to one machine.
enum class ReplicaEvent : uint8_t {
  kFoundUnverified,
  kFoundJoining,
  kCatchUpNeeded,
  kCaughtUp,
  kExcluded,
  kCompleted,
  kAdopted,
  kWithdrawn,
  kCopiesDiffer,
  kMissedDeletions,
  kRepaired,
  kLeaderChanged,
  kFetch,
  kStop,
  kLastFetchHandled,
  kIncompleteIdSent,
  kResume,
  kSearchRestarted,
  kAttemptFailed,
  kMarkerCopied,
  kReloadBegan,
  kReloaded,
  kImpaired,
  kRecovered,
  kFollowerStep,
};

// The states are values of the enumeration of the event's machine. They always differ.
struct ReplicaChange {
  ReplicaEvent event{};
  uint8_t from = 0;
  uint8_t to = 0;
};

// A test may set this before any shard runs. It is null in a broker.
inline void (*replica_change_observer)(const ReplicaChange& change) = nullptr;

template <typename State>
void observe_change(ReplicaEvent event, State from, State to) {
  if (from == to || replica_change_observer == nullptr) return;
  replica_change_observer({event, std::to_underlying(from), std::to_underlying(to)});
}

template <typename State>
void change_state(ReplicaEvent event, State& state, State to) {
  observe_change(event, std::exchange(state, to), to);
}

struct ReplicaTransition {
  template <typename State>
  constexpr ReplicaTransition(std::string_view text, ReplicaEvent cause, std::initializer_list<State> from, State to)
      : name(text), event(cause), target(std::to_underlying(to)) {
    for (const State each : from) sources |= 1U << std::to_underlying(each);
  }

  std::string_view name;
  ReplicaEvent event;
  uint32_t sources = 0;  // It has one bit for each state.
  uint8_t target;
};

inline constexpr auto kReplicaTransitions = [] {
  using enum ReplicaEvent;
  using T = Trust::State;
  using N = RefillNeed::State;
  using F = FetchFence::State;
  using G = GapSearch::State;
  using R = PlannedReload::State;
  using H = ReplicaCondition::Health;
  using enum FollowState;
  return std::to_array<ReplicaTransition>({
      {"trust: found unverified", kFoundUnverified, {T::kComplete}, T::kUnverified},
      {"trust: found joining", kFoundJoining, {T::kComplete}, T::kJoining},
      {"trust: has to catch up", kCatchUpNeeded, {T::kUnverified}, T::kCatchingUp},
      {"trust: verified by catching up", kCaughtUp, {T::kCatchingUp}, T::kJoining},
      {"trust: verified by the metadata", kExcluded, {T::kUnverified, T::kCatchingUp}, T::kJoining},
      {"trust: joined, moved or sole", kCompleted, {T::kUnverified, T::kCatchingUp, T::kJoining}, T::kComplete},
      {"trust: adopted", kAdopted, {T::kUnverified, T::kCatchingUp, T::kJoining}, T::kComplete},
      {"trust: withdrawn", kWithdrawn, {T::kComplete, T::kJoining}, T::kUnverified},
      {"refill: copies differ", kCopiesDiffer, {N::kNone}, N::kCopiesDiffer},
      {"refill: missed deletions", kMissedDeletions, {N::kNone, N::kCopiesDiffer}, N::kMissedDeletions},
      {"refill: repaired", kRepaired, {N::kCopiesDiffer}, N::kNone},
      {"refill: leader changed", kLeaderChanged, {N::kCopiesDiffer, N::kMissedDeletions}, N::kNone},
      {"fence: first fetch", kFetch, {F::kNeverFetched}, F::kFetching},
      {"fence: stop", kStop, {F::kFetching}, F::kStopping},
      {"fence: last fetch handled", kLastFetchHandled, {F::kStopping}, F::kStopped},
      {"fence: incomplete id sent", kIncompleteIdSent, {F::kStopped}, F::kFenced},
      {"fence: resume", kResume, {F::kStopping, F::kStopped, F::kFenced}, F::kFetching},
      {"search: restarted", kSearchRestarted, {G::kNoCopy, G::kUnanswered, G::kBlocked}, G::kSearching},
      {"search: no copy", kAttemptFailed, {G::kSearching, G::kUnanswered, G::kBlocked}, G::kNoCopy},
      {"search: unanswered", kAttemptFailed, {G::kSearching, G::kBlocked}, G::kUnanswered},
      {"search: blocked", kAttemptFailed, {G::kSearching, G::kUnanswered, G::kNoCopy}, G::kBlocked},
      {"reload: marker copied", kMarkerCopied, {R::kNone}, R::kDue},
      {"reload: began", kReloadBegan, {R::kNone, R::kDue}, R::kLoading},
      {"reload: loaded", kReloaded, {R::kDue, R::kLoading}, R::kNone},
      {"health: impaired", kImpaired, {H::kWorking}, H::kImpaired},
      {"health: recovered", kRecovered, {H::kImpaired}, H::kWorking},
      {"follower: unassigned",
       kFollowerStep,
       {kIdle, kStoring, kProbing, kAppending, kStreaming, kQuerying, kPaused, kMoving},
       kUnassigned},
      {"follower: assigned", kFollowerStep, {kUnassigned}, kIdle},
      {"follower: a wait has ended", kFollowerStep, {kQuerying, kPaused, kMoving}, kIdle},
      {"follower: stopped", kFollowerStep, {kStoring, kProbing, kAppending, kStreaming}, kIdle},
      {"follower: may fetch", kFollowerStep, {kIdle}, kStoring},
      {"follower: the stream has ended", kFollowerStep, {kAppending, kStreaming}, kStoring},
      {"follower: stored", kFollowerStep, {kStoring}, kProbing},
      {"follower: got a row", kFollowerStep, {kProbing, kStreaming}, kAppending},
      {"follower: the stream continues", kFollowerStep, {kAppending}, kStreaming},
      {"follower: queries", kFollowerStep, {kIdle, kStoring, kProbing, kAppending, kStreaming}, kQuerying},
      {"follower: pauses",
       kFollowerStep,
       {kIdle, kStoring, kProbing, kAppending, kStreaming, kQuerying, kMoving},
       kPaused},
      {"follower: moves", kFollowerStep, {kIdle, kStoring, kProbing, kStreaming}, kMoving},
  });
}();

// Returns the row of kReplicaTransitions that allows the change, if there is one.
constexpr std::optional<size_t> find_transition(const ReplicaChange& change) {
  for (size_t row = 0; row < kReplicaTransitions.size(); ++row) {
    const ReplicaTransition& each = kReplicaTransitions[row];
    if (each.event == change.event && each.target == change.to && (each.sources & (1U << change.from)) != 0) return row;
  }
  return std::nullopt;
}

}  // namespace pelton::broker
