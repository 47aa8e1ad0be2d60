#include "storage/log/write/busy_commits.h"

#include <algorithm>
#include <utility>

#include "storage/log/core/log_parts.h"

namespace pelton::storage {
namespace {

// A commit waits for the rest of a window for at most one of this many parts of the previous commit's time.
constexpr uint64_t kGatherDivisor = 4;
// Requests differ in size, so a window counts as complete without one of this many parts.
constexpr uint64_t kWindowSlackDivisor = 8;

}  // namespace

void BusyCommits::add(Log::Parts& log) {
  waiting_.push_back(log);
  consider();
}

void BusyCommits::consider() {
  if (!waiting_.empty()) within_.queue.loop_.at_turn_end(start_);
}

void BusyCommits::on_sync_ended(const FileSync& sync) {
  if (sync.commit != number_ || syncs_ == 0) return;
  window_bytes_ = std::max(window_bytes_, within_.meter.waiting_bytes());
  if (--syncs_ > 0) return;
  took_ns_ = std::min(within_.queue.loop_.now_ns() - began_ns_, kMaxCommitDelayNs);
  may_gather_ = std::exchange(has_pipelined_, false) && may_gather_;
  consider();
}

// The responses to the last commit bring the producers' next requests. A window that two commits split stays split, and
// pays for both.
bool BusyCommits::gathers() {
  if (!may_gather_ || within_.meter.waiting_bytes() >= window_bytes_ - (window_bytes_ / kWindowSlackDivisor)) {
    return false;
  }
  const uint64_t now_ns = within_.queue.loop_.now_ns();
  if (gather_until_ns_ == 0) {
    // A timer fires only at a tick.
    const uint64_t until_ns = now_ns + (took_ns_ / kGatherDivisor) + (TimerWheel::kTickNs / 2);
    gather_until_ns_ = until_ns / TimerWheel::kTickNs * TimerWheel::kTickNs;
  }
  return now_ns < gather_until_ns_;
}

void BusyCommits::start_if_due() {
  SyncQueue& queue = within_.queue;
  Loop& loop = queue.loop_;
  if (waiting_.empty()) return;
  if (syncs_ > 0 && loop.now_ns() < began_ns_ + kMaxCommitDelayNs) {
    return loop.timers().start(due_, began_ns_ + kMaxCommitDelayNs);
  }
  if (syncs_ == 0 && gathers()) return loop.timers().start(due_, gather_until_ns_);
  loop.timers().cancel(due_);
  began_ns_ = loop.now_ns();
  syncs_ = queue.start_group(within_, waiting_, ++number_);
  window_bytes_ = gather_until_ns_ = 0;
  // No response follows a commit that has left a part of the requests behind.
  may_gather_ = waiting_.empty();
  if (!waiting_.empty()) loop.timers().start(due_, syncs_ > 0 ? began_ns_ + kMaxCommitDelayNs : began_ns_);
  queue.start();
}

}  // namespace pelton::storage
