#include "storage/log/write/cut_barrier.h"

#include <utility>

#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

// A truncation waits at most this long for others that could share its sync.
constexpr uint64_t kMaxBarrierWaitNs = 100'000'000;

}  // namespace

CutBarrier::CutBarrier(Loop& loop, DirectoryWork& jobs, LogHome& home, DirectorySync& within)
    : loop_(loop), jobs_(jobs), home_(home), within_(within), queue_name_(within.path + "/.truncations") {}

CutBarrier::~CutBarrier() {
  loop_.timers().cancel(timer_);
  jobs_.cancel(queue_name_, this);
}

void CutBarrier::wait(Member& member, std::vector<SyncPath> paths, bool lowered_claims) {
  if (waiting_.empty()) loop_.timers().start(timer_, loop_.now_ns() + kMaxBarrierWaitNs);
  member.index_ = next_.lists.size();
  member.lowered_claims_ = lowered_claims;
  waiting_.push_back(member);
  next_.lists.push_back(std::move(paths));
  next_.lowered_claims |= lowered_claims;
}

void CutBarrier::start_if_complete() {
  if (working_.empty() || !timer_.active()) start();
}

void CutBarrier::finish_round() {
  start();
  jobs_.finish(queue_name_);
}

void CutBarrier::start() {
  if (running_ || next_.lists.empty()) return;
  running_ = true;
  loop_.timers().cancel(timer_);
  in_round_.swap(waiting_);
  const auto round = std::make_shared<Round>(std::exchange(next_, Round()));
  auto work = [round, &home = home_, shared = within_.shared,
               marks = within_.marks ? within_.marks->path() : std::string()](FileSystem& files) {
    const uint64_t began_ns = home.scheduler->now_ns();
    if (shared && shared->sync(round->lists)) round->shared_sync_ns = home.scheduler->now_ns() - began_ns;
    if (!round->lowered_claims) return Status();
    if (round->marks && !marks.empty()) round->marks = sync_once(files, {.path = marks});
    return round->marks ? home.sync_checkpoints() : round->marks;
  };
  jobs_.run(queue_name_, this, std::move(work), [this, round](Status claims) { on_done(*round, claims); });
  jobs_.prioritize(queue_name_);
}

void CutBarrier::on_done(Round& round, Status claims) {
  if (round.shared_sync_ns) within_.queue.note_shared_sync(*round.shared_sync_ns);
  // The failed sync may also have dropped the marks of members that are not in this round.
  if (!round.marks && !is_transient(round.marks.error())) next_.marks = round.marks;
  while (!in_round_.empty()) {
    Member& member = in_round_.front();
    in_round_.pop_front();
    member.on_round_done(member.lowered_claims_ ? claims : Status(), std::move(round.lists[member.index_]));
  }
  running_ = false;
  start_if_complete();
}

}  // namespace pelton::storage
