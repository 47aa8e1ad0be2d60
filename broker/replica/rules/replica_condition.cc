#include "broker/replica/rules/replica_condition.h"

#include <algorithm>
#include <utility>

#include "broker/replica/rules/transitions.h"

namespace pelton::broker {

void Trust::change(ReplicaEvent event, State to) {
  change_state(event, state_, to);
  if (to == State::kComplete) partial_.reset();
  if (to == State::kUnverified || (to == State::kJoining && !partial_)) partial_.emplace();
}

void Trust::on_progress(bool behind) {
  if (partial_) partial_->behind = behind;
}

void Trust::on_compared() {
  if (partial_) partial_->moved_end.reset();
}

void Trust::on_leaderless(bool leaderless, uint64_t now_ns) {
  if (!partial_) return;
  std::optional<uint64_t>& since_ns = partial_->leaderless_ns;
  since_ns = leaderless ? std::optional(since_ns.value_or(now_ns)) : std::nullopt;
}

void RefillNeed::on_copies_differ() {
  if (state_ == State::kNone) change_state(ReplicaEvent::kCopiesDiffer, state_, State::kCopiesDiffer);
}

void RefillNeed::on_missed_deletions(ConditionListener& listener) {
  change_state(ReplicaEvent::kMissedDeletions, state_, State::kMissedDeletions);
  listener.on_condition_changed();
}

void RefillNeed::on_repaired() {
  if (state_ == State::kCopiesDiffer) change_state(ReplicaEvent::kRepaired, state_, State::kNone);
}

void RefillNeed::on_leader_changed() { change_state(ReplicaEvent::kLeaderChanged, state_, State::kNone); }

void RefillNeed::on_dispensable(uint64_t leave_ns) {
  if (!leave_ns_) leave_ns_ = leave_ns;
}

void FetchFence::on_fetch() { change_state(ReplicaEvent::kFetch, state_, State::kFetching); }

void FetchFence::on_stop(ConditionListener& listener) {
  change_state(ReplicaEvent::kStop, state_, State::kStopping);
  listener.on_condition_changed();
}

void FetchFence::on_last_fetch_handled(ConditionListener& listener) {
  change_state(ReplicaEvent::kLastFetchHandled, state_, State::kStopped);
  listener.on_condition_changed();
}

void FetchFence::on_incomplete_id_sent() { change_state(ReplicaEvent::kIncompleteIdSent, state_, State::kFenced); }

void FetchFence::on_resume(ConditionListener& listener) {
  change_state(ReplicaEvent::kResume, state_, State::kFetching);
  listener.on_condition_changed();
}

void GapSearch::on_finding(bool is_first, uint64_t now_ns) {
  if (is_first || state_ != State::kSearching) found_ns_ = now_ns;
  if (is_first) reader_waits_ = false;
  accepted_.reset();
  ++findings_;
  change_state(ReplicaEvent::kSearchRestarted, state_, State::kSearching);
}

void GapSearch::on_attempt_failed(State result, std::vector<int32_t> holders, ConditionListener& listener) {
  holders_ = std::move(holders);
  std::ranges::sort(holders_);
  change_state(ReplicaEvent::kAttemptFailed, state_, result);
  listener.on_condition_changed();
}

PlannedReload::State PlannedReload::state() const {
  if (load_) return State::kLoading;
  return has_new_marker_ ? State::kDue : State::kNone;
}

std::optional<uint64_t> PlannedReload::began_ns() const {
  return load_ ? std::optional(load_->began_ns) : std::nullopt;
}

void PlannedReload::on_marker_copied(ConditionListener& listener) {
  const State before = state();
  has_new_marker_ = true;
  observe_change(ReplicaEvent::kMarkerCopied, before, state());
  listener.on_condition_changed();
}

void PlannedReload::on_began(uint64_t now_ns) {
  observe_change(ReplicaEvent::kReloadBegan, state(), State::kLoading);
  load_ = Load{.began_ns = now_ns};
}

bool PlannedReload::on_log_failed() { return load_ && std::exchange(load_->expects_failure, false); }

void ReplicaCondition::on_found_unverified(std::optional<int64_t> moved_end) {
  trust_.change(ReplicaEvent::kFoundUnverified, Trust::State::kUnverified);
  trust_.partial_.emplace().moved_end = moved_end;
}

void ReplicaCondition::on_found_joining() { trust_.change(ReplicaEvent::kFoundJoining, Trust::State::kJoining); }

void ReplicaCondition::on_loaded(int64_t modified_ms, uint64_t now_ns) {
  confirmed_ = false;
  if (caught_up_ms_ == 0) caught_up_ms_ = modified_ms;
  observe_change(ReplicaEvent::kSearchRestarted, gaps_.state(), GapSearch::State::kSearching);
  gaps_ = {};
  gaps_.found_ns_ = now_ns;
  observe_change(ReplicaEvent::kReloaded, reload_.state(), PlannedReload::State::kNone);
  reload_ = {};
}

void ReplicaCondition::on_catch_up_needed(int64_t sufficient_end, ConditionListener& listener) {
  if (trust_.partial_) trust_.partial_->sufficient_end = sufficient_end;
  if (trust_.state() != Trust::State::kUnverified) return;
  trust_.change(ReplicaEvent::kCatchUpNeeded, Trust::State::kCatchingUp);
  listener.on_condition_changed();
}

void ReplicaCondition::on_caught_up(ConditionListener& listener) {
  trust_.change(ReplicaEvent::kCaughtUp, Trust::State::kJoining);
  listener.on_condition_changed();
}

void ReplicaCondition::on_excluded() { trust_.change(ReplicaEvent::kExcluded, Trust::State::kJoining); }

void ReplicaCondition::on_completed() {
  trust_.change(ReplicaEvent::kCompleted, Trust::State::kComplete);
  restart_refill_wait();
}

void ReplicaCondition::on_adopted() { trust_.change(ReplicaEvent::kAdopted, Trust::State::kComplete); }

void ReplicaCondition::on_withdrawn(ConditionListener& listener) {
  trust_.change(ReplicaEvent::kWithdrawn, Trust::State::kUnverified);
  restart_refill_wait();
  listener.on_condition_changed();
}

void ReplicaCondition::on_added_again() {
  if (verified()) trust_.change(ReplicaEvent::kWithdrawn, Trust::State::kUnverified);
}

void ReplicaCondition::restart_refill_wait() {
  refill_.leave_ns_.reset();
  refill_.postponed_ = false;
}

void ReplicaCondition::on_impaired(Impairment cause, ConditionListener& listener) {
  observe_change(ReplicaEvent::kImpaired, health(), Health::kImpaired);
  if (!std::exchange(impairment_, cause)) listener.on_condition_changed();
}

void ReplicaCondition::on_recovered(ConditionListener& listener) {
  observe_change(ReplicaEvent::kRecovered, health(), Health::kWorking);
  impairment_.reset();
  listener.on_condition_changed();
}

}  // namespace pelton::broker
