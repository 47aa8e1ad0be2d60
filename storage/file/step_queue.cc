#include "storage/file/step_queue.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

// If syncs follow each other without a gap, they have the disk for the time of this many between two steps.
constexpr uint64_t kSyncsBetweenSteps = 2;
// The next step polls for the end of the syncs, so that a shard needs no system call to wake it.
constexpr uint64_t kPollsPerSync = 4;
// A step is overdue when it has taken this many times as long as it and a sync should.
constexpr uint64_t kOverdueStepFactor = 8;

}  // namespace

void StepQueue::add(DiskStep& step, uint64_t now_ns) {
  step.queued_ns = now_ns;
  waiting_[std::to_underlying(step.kind)].push_back(step);
}

// The kind whose last turn is the oldest is next, so a kind that is held keeps its place.
DiskStep* StepQueue::next(uint64_t now_ns) {
  DiskStep* first = nullptr;
  uint64_t oldest_turn = UINT64_MAX;
  for (size_t kind = 0; kind < waiting_.size(); ++kind) {
    if (waiting_[kind].empty() || last_turns_[kind] >= oldest_turn || is_held(waiting_[kind].front(), now_ns)) continue;
    first = &waiting_[kind].front();
    oldest_turn = last_turns_[kind];
  }
  return first;
}

void StepQueue::wake(uint64_t now_ns) {
  if (DiskStep* step = next(now_ns)) step->turn.notify_one();
  for (IntrusiveList<DiskStep>& steps : waiting_) {
    if (!steps.empty() && is_held(steps.front(), now_ns)) steps.front().turn.notify_one();
  }
}

uint64_t StepQueue::blocked_until(const DiskStep& step, const Clients& clients, uint64_t now_ns) {
  uint64_t first_overdue_ns = UINT64_MAX;
  for (auto at = running_.begin(); at != running_.end();) {
    DiskStep& other = *at++;
    if (other.overdue_ns <= now_ns) {
      leave(other, now_ns);
    } else {
      first_overdue_ns = std::min(first_overdue_ns, other.overdue_ns);
    }
  }
  if (!running_.empty()) {
    const uint64_t used_ns = clients.syncing ? admitted_ns_ : running_ns_;
    return used_ns + step.expected_ns <= step.limit_ns ? 0 : first_overdue_ns;
  }
  // Reads have long steps at any level, so they wait longer for a sync that a busy core has slowed down.
  const uint64_t patience_ns =
      std::max(kSyncsBetweenSteps * clients.typical_sync_ns, step.kind == DiskWork::kFetch ? step.limit_ns / 2 : 0);
  const uint64_t turn_ns = std::max(idle_since_ns_, step.queued_ns) + patience_ns;
  if (!clients.syncing || turn_ns <= now_ns) return 0;
  return std::min(turn_ns, now_ns + (clients.typical_sync_ns / kPollsPerSync));
}

void StepQueue::begin(DiskStep& step, const Clients& clients, uint64_t now_ns) {
  advance(now_ns);
  if (running_.empty() || !clients.syncing) admitted_ns_ = running_ns_;
  admitted_ns_ += step.expected_ns;
  running_ns_ += step.expected_ns;
  ++running_count_;
  step.unlink();
  running_.push_back(step);
  step.began_ns = now_ns;
  step.began_in_sync = clients.syncing;
  step.overdue_ns = now_ns + (kOverdueStepFactor * (step.limit_ns + clients.typical_sync_ns));
  step.served_before_ns = served_ns_;
  last_turns_[std::to_underlying(step.kind)] = ++turns_;
}

uint64_t StepQueue::end(DiskStep& step, uint64_t now_ns) {
  if (!step.is_linked()) return now_ns - step.began_ns;
  leave(step, now_ns);
  return served_ns_ - step.served_before_ns;
}

void StepQueue::advance(uint64_t now_ns) {
  const uint64_t passed_ns = now_ns - std::exchange(advanced_ns_, now_ns);
  if (running_count_ > 0) served_ns_ += passed_ns / running_count_;
}

void StepQueue::leave(DiskStep& step, uint64_t now_ns) {
  advance(now_ns);
  step.unlink();
  running_ns_ -= step.expected_ns;
  if (--running_count_ == 0) idle_since_ns_ = now_ns;
}

}  // namespace pelton::storage
