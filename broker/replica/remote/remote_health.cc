#include "broker/replica/remote/remote_health.h"

#include <utility>

#include "broker/replica/remote/remote_metadata.h"
#include "reactor/base/log.h"

namespace pelton::broker {

void RemoteHealth::report_success(RemoteActivity activity) {
  RemoteOutcomes& outcomes = report_.activities[std::to_underlying(activity)];
  outcomes.last_success_ms = loop_.wall_ms();
  outcomes.failing = false;
}

void RemoteHealth::report_error(RemoteActivity activity, std::string message) {
  if (may_log(quiet_until_ns_[std::to_underlying(activity)])) log_warn("{}", message);
  record(activity, std::move(message));
}

void RemoteHealth::report_lost(RemoteActivity activity, std::string message) {
  // An isolated broker does not learn of the segments that a new leader deletes.
  if (loop_.now_ns() >= in_contact_until_ns_) return report_error(activity, std::move(message));
  if (may_log(loss_quiet_until_ns_)) log_error("{}", message);
  ++report_.counters.lost_objects;
  report_.last_loss = message;
  record(activity, std::move(message));
}

void RemoteHealth::explain_absence(RemoteMetadata& metadata, ReplicaKey key, std::function<void(bool)> done) {
  absences_.emplace_back(loop_.now_ns(), [&metadata, key, then = std::move(done)] {
    metadata.catch_up(key, [then](proto::ErrorCode outcome) { then(outcome == proto::ErrorCode::kNone); });
  });
  replay_absences();
}

void RemoteHealth::replay_absences() {
  constexpr uint64_t kPollNs = 100'000'000;
  for (WorkStep step(loop_.budget()); !absences_.empty(); absences_.pop_front()) {
    // An isolated broker stops waiting, because it reports no loss anyway.
    const uint64_t until_ns = in_contact_until_ns_;
    const bool awaits_contact = loop_.now_ns() < until_ns && until_ns <= absences_.front().first + session_ns_;
    if (awaits_contact || step.must_yield(WorkBudget::kExpensive))
      return loop_.timers().start(absence_timer_, loop_.now_ns() + kPollNs);
    absences_.front().second();
  }
}

bool RemoteHealth::is_recent(int64_t time_ms) const {
  constexpr int64_t kShownMs = 60'000;
  return time_ms > 0 && loop_.wall_ms() - time_ms < kShownMs;
}

void RemoteHealth::begin_failure(RemoteActivity activity, ReplicaKey key, std::string message) {
  failures_[std::to_underlying(activity)][key] = std::move(message);
}

void RemoteHealth::end_failure(RemoteActivity activity, ReplicaKey key) {
  failures_[std::to_underlying(activity)].erase(key);
}

void RemoteHealth::end_failures(ReplicaKey key) {
  for (Failures& each : failures_) each.erase(key);
}

const RemoteHealth::Failures& RemoteHealth::failures(RemoteActivity activity) const {
  return failures_[std::to_underlying(activity)];
}

void RemoteHealth::note_read_error(ReplicaKey key, ReadError error) {
  constexpr size_t kMaxPartitions = 1024;
  if (read_errors_.size() >= kMaxPartitions) read_errors_.clear();
  error.time_ms = loop_.wall_ms();
  read_errors_[key] = std::move(error);
}

void RemoteHealth::note_read(ReplicaKey key, Uuid segment) {
  const auto found = read_errors_.find(key);
  if (found == read_errors_.end()) return;
  if (!found->second.lost || found->second.segment == segment) found->second.resolved = true;
}

const RemoteHealth::ReadError* RemoteHealth::read_error(ReplicaKey key) const {
  const auto found = read_errors_.find(key);
  return found != read_errors_.end() && is_recent(found->second.time_ms) ? &found->second : nullptr;
}

void RemoteHealth::record(RemoteActivity activity, std::string message) {
  RemoteOutcomes& outcomes = report_.activities[std::to_underlying(activity)];
  ++outcomes.errors;
  outcomes.failing = true;
  outcomes.last_error_ms = loop_.wall_ms();
  outcomes.last_error = std::move(message);
}

bool RemoteHealth::may_log(uint64_t& quiet_until_ns) {
  constexpr uint64_t kQuietNs = 10'000'000'000;
  if (loop_.now_ns() < quiet_until_ns) return false;
  quiet_until_ns = loop_.now_ns() + kQuietNs;
  return true;
}

}  // namespace pelton::broker
