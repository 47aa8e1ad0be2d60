#include "storage/log/writeback.h"

#include <algorithm>
#include <utility>

#include "storage/log/log_parts.h"

namespace pelton::storage {
namespace {

// With this many dirty bytes in the queue, it runs at full speed. Producers are not slowed down by the writeback,
// whereas a replica that catches up fetches again only after its sync.
constexpr double kUrgentDirtyBytes = 8 << 20;
constexpr double kUrgentCatchUpBytes = 256 << 20;
// A replica leaves the queue during each fetch, which does not mean that it has caught up.
constexpr uint64_t kCatchUpIdleNs = 1'000'000'000;

// A step that an earlier urgency has enlarged must not keep logs out of the queue.
uint64_t worthwhile_bytes(const DiskJob& job, uint64_t step_bytes) {
  return std::min(step_bytes, 2 * job.disk().min_step_bytes());
}

}  // namespace

Writeback::Writeback(DirectorySync& within, std::shared_ptr<DiskScheduler> disk, DiskWork kind)
    : within_(within),
      queue_(within.queue),
      kind_(kind),
      job_(std::move(disk), kind),
      step_bytes_(job_.step_bytes(DiskOperation::kWrite)) {}

// The end of the active segment is left out, because the next append would wait for the lock of its page.
Writeback::Dirty Writeback::find_dirty(const Log::Parts& log) const {
  const auto [base, position] = std::max(std::pair(log.writeback.segment_base, log.writeback.position),
                                         std::pair(log.sync.end().segment_base, log.sync.end().position));
  const uint64_t unit = job_.disk().min_step_bytes() / 2;
  Dirty dirty;
  for (size_t i = log.segments.size(); i > 0 && log.segments[i - 1].base_offset() >= base; --i) {
    Segment& segment = log.segments[i - 1];
    const uint64_t begin = segment.base_offset() == base ? position : 0;
    const uint64_t end = i == log.segments.size() ? segment.written() / unit * unit : segment.written();
    if (begin >= end) continue;
    const uint64_t before_goal = segment.base_offset() < log.writeback.goal ? end - begin : 0;
    dirty = {&segment, begin, end, dirty.total_bytes + (end - begin), dirty.bytes_before_goal + before_goal};
  }
  return dirty;
}

void Writeback::note_written(Log::Parts& log) {
  if (step_.log == &log || (log.writeback.queue != nullptr && log.writeback.queue != this)) return;
  const uint64_t dirty_bytes = find_dirty(log).total_bytes;
  if (log.writeback.queue == this || dirty_bytes >= worthwhile_bytes(job_, step_bytes_)) enqueue(log, dirty_bytes);
}

bool Writeback::sync_later(Log::Parts& log, int64_t offset) {
  const int64_t earlier_goal = std::exchange(log.writeback.goal, std::max(log.writeback.goal, offset));
  const Dirty dirty = find_dirty(log);
  if (dirty.bytes_before_goal <= worthwhile_bytes(job_, step_bytes_)) {
    log.writeback.goal = earlier_goal;
    return false;
  }
  enqueue(log, dirty.total_bytes);
  return true;
}

void Writeback::enqueue(Log::Parts& log, uint64_t dirty_bytes) {
  WritebackState& state = log.writeback;
  if (state.queue != this) {
    dequeue(log);
    state.queue = this;
    state.queued_lag_bytes = kind_ == DiskWork::kCatchUp ? state.catch_up_bytes : 0;
    lag_bytes_ += state.queued_lag_bytes;
    logs_.push_back(log);
  }
  dirty_bytes_ += dirty_bytes - std::exchange(state.queued_bytes, dirty_bytes);
  schedule();
}

void Writeback::dequeue(Log::Parts& log) {
  Writeback* queue = std::exchange(log.writeback.queue, nullptr);
  if (queue == nullptr) return;
  queue->dirty_bytes_ -= std::exchange(log.writeback.queued_bytes, 0);
  queue->lag_bytes_ -= std::exchange(log.writeback.queued_lag_bytes, 0);
  log.ListHook<WritebackTag>::unlink();
}

void Writeback::forget(Log::Parts& log) {
  dequeue(log);
  log.writeback = {};
}

void Writeback::schedule() {
  if (running() || due_.active()) return;
  const uint64_t now_ns = queue_.loop_.now_ns();
  TimerWheel& timers = queue_.loop_.timers();
  if (logs_.empty()) return kind_ == DiskWork::kCatchUp ? timers.start(idle_, now_ns + kCatchUpIdleNs) : on_idle();
  timers.cancel(idle_);
  job_.set_backlog(dirty_bytes_ + lag_bytes_, now_ns);
  job_.set_pressure(static_cast<double>(dirty_bytes_) /
                    (kind_ == DiskWork::kCatchUp ? kUrgentCatchUpBytes : kUrgentDirtyBytes));
  step_bytes_ = job_.step_bytes(DiskOperation::kWrite);
  timers.start(due_, job_.next_start_ns(now_ns));
}

void Writeback::on_due() {
  for (WorkStep step(queue_.loop_.budget()); !logs_.empty() && !step.must_yield();) {
    Log::Parts& log = logs_.front();
    dequeue(log);
    if (begin_step(log)) break;
    if (log.writeback.goal > 0) queue_.want(log, std::exchange(log.writeback.goal, 0));
  }
  schedule();
  queue_.start();
}

// Returns false if the log needs no step, or if a sync is going to do the work.
bool Writeback::begin_step(Log::Parts& log) {
  if (!log.state.running() || log.state.frozen() || log.truncation) return false;
  if (log.sync.in_flight() || log.ListHook<SyncTag>::is_linked()) return false;
  if (!job_.disk().pacing(queue_.loop_.now_ns())) return false;
  const Dirty dirty = find_dirty(log);
  if (dirty.segment == nullptr || (log.writeback.goal > 0 && dirty.bytes_before_goal == 0)) return false;
  // Opening a file may wait for the disk.
  const Result<FileFd> file = dirty.segment->is_open() ? dirty.segment->file() : sys_error(EAGAIN);
  if (!file) {
    log.writeback.segment_base = dirty.segment->base_offset();
    log.writeback.position = dirty.end;
    return false;
  }
  const uint64_t unit = job_.disk().min_step_bytes() / 2;
  range_ = {*file, dirty.begin, std::min(dirty.end, (dirty.begin + step_bytes_) / unit * unit) - dirty.begin};
  log.writeback.segment_base = dirty.segment->base_offset();
  log.writeback.position = range_.position + range_.length;
  log.writeback.sync_requested = false;
  pin_ = SegmentPin(dirty.segment);
  step_.log = &log;
  log.sync.attach_plan(step_);
  log.sync.block();
  within_.congestion.track(operation_, queue_.io_.now_ns());
  queue_.io_.run_task(task_.on_disk(within_.path));
  return true;
}

int32_t Writeback::work(FileSystem& files) {
  began_ns_ = queue_.io_.now_ns();
  const Status wrote = files.write_back(range_.file, range_.position, range_.length);
  ended_ns_ = queue_.io_.now_ns();
  job_.disk().sample_space(files, ended_ns_);
  return wrote ? 0 : -wrote.error().code;
}

void Writeback::on_done(int32_t result) {
  operation_.unlink();
  pin_.reset();
  job_.record(DiskOperation::kWrite, range_.length, began_ns_, ended_ns_);
  if (result < 0 && within_.marks) within_.marks->note_failed_sync();
  if (Log::Parts* log = std::exchange(step_.log, nullptr)) {
    log->sync.detach_plan();
    if (result == 0 && log->state.running()) continue_with(*log);
    queue_.finish_writeback(*log, result);
  }
  schedule();
  queue_.start();
}

// The sync that a log waits for takes a slot of its own.
void Writeback::continue_with(Log::Parts& log) {
  if (log.writeback.goal == 0) return note_written(log);
  enqueue(log, find_dirty(log).total_bytes);
  logs_.splice(logs_.begin(), logs_, logs_.iterator_to(log));
}

}  // namespace pelton::storage
