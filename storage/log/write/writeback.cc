#include "storage/log/write/writeback.h"

#include <algorithm>
#include <utility>

#include "storage/log/core/log_parts.h"
#include "storage/log/write/catch_up.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

// The disk idles while the shard starts the next task, so one task covers at least 1 MiB.
constexpr uint64_t kStepsPerWritebackTask = 8;
constexpr uint64_t kCancelled = UINT64_MAX;
// A task starts no further step after this time.
constexpr uint64_t kMaxWritebackTaskNs = 20'000'000;

// On any disk, a synced copy makes room in the write budget more cheaply by writeback than by syncs.
bool is_written_back(const Log::Parts& log, DiskWork kind, bool is_roll) {
  const DiskScheduler& disk = *log.home->scheduler;
  const bool on_any_disk = kind == DiskWork::kCatchUp ? log.config.synced() : is_roll;
  return (on_any_disk || disk.pacing(log.storage.loop.now_ns())) && disk.takes_steps(kind);
}

}  // namespace

Writeback::Writeback(DirectorySync& within, const std::shared_ptr<DiskScheduler>& disk, DiskWork kind)
    : within_(within), queue_(within.queue), kind_(kind), job_(disk, kind) {
  if (kind == DiskWork::kWriteback) backlog_.emplace(disk, kind);
}

Writeback* Writeback::find(const Log::Parts& log, DiskWork kind, bool is_roll) {
  DirectorySync* within = log.sync.directory();
  if (within == nullptr || !is_written_back(log, kind, is_roll)) return nullptr;
  std::unique_ptr<Writeback>& queue = kind == DiskWork::kCatchUp ? within->catch_up : within->writeback;
  if (!queue) queue = std::make_unique<Writeback>(*within, log.home->scheduler, kind);
  return queue.get();
}

Writeback* Writeback::of(const Log::Parts& log) {
  if (!is_catching_up(log)) return find(log, DiskWork::kWriteback, /*is_roll=*/false);
  return log.writeback.catch_up_paced ? find(log, DiskWork::kCatchUp, /*is_roll=*/false) : nullptr;
}

// If the previous roll is still waiting, further ones could postpone its sync for ever.
Writeback* Writeback::for_roll(const Log::Parts& log) {
  if (is_catching_up(log)) return of(log);
  return !log.config.synced() && log.writeback.goal == 0 ? find(log, DiskWork::kWriteback, /*is_roll=*/true) : nullptr;
}

// A large step must not keep logs out of the queue.
uint64_t Writeback::worthwhile_bytes() const { return 2 * job_.disk().min_step_bytes(); }

// The end of the active segment is left out, because the next append would wait for the lock of its page.
Writeback::Dirty Writeback::find_dirty(const Log::Parts& log) const {
  const auto [base, position] = std::max(std::pair(log.writeback.segment_base, log.writeback.position),
                                         std::pair(log.sync.end().segment_base, log.sync.end().position));
  const uint64_t unit = job_.disk().min_step_bytes() / 2;
  Dirty dirty;
  for (size_t i = log.segments.size(); i > 0 && log.segments[i - 1].base_offset() >= base; --i) {
    Segment& segment = log.segments[i - 1];
    const uint64_t begin = segment.base_offset() == base ? position : 0;
    const uint64_t end = i == log.segments.size() ? segment.file_end() / unit * unit : segment.file_end();
    if (begin >= end) continue;
    const uint64_t before_goal = segment.base_offset() < log.writeback.goal ? end - begin : 0;
    dirty = {&segment, begin, end, dirty.total_bytes + (end - begin), dirty.bytes_before_goal + before_goal};
  }
  return dirty;
}

void Writeback::note_written(Log::Parts& log) {
  const uint64_t dirty_bytes = find_dirty(log).total_bytes;
  if (log.writeback.queue != nullptr || dirty_bytes >= worthwhile_bytes()) enqueue(log, dirty_bytes);
}

// A replica stops fetching until that sync starts, which only pays if clients wait for the disk.
bool Writeback::sync_later(Log::Parts& log, int64_t offset) {
  if (kind_ == DiskWork::kCatchUp && !job_.disk().pacing(queue_.loop_.now_ns())) return false;
  const int64_t earlier_goal = std::exchange(log.writeback.goal, std::max(log.writeback.goal, offset));
  const Dirty dirty = find_dirty(log);
  if (dirty.bytes_before_goal <= worthwhile_bytes()) {
    log.writeback.goal = earlier_goal;
    return false;
  }
  enqueue(log, dirty.total_bytes);
  return true;
}

bool Writeback::is_in_step(const Log::Parts& log) {
  return log.writeback.queue != nullptr && log.writeback.queue->step_.log == &log;
}

// The log stays in the queue, which knows of the sync that may have to follow its writeback.
void Writeback::make_way(Log::Parts& log) {
  if (!is_in_step(log)) return;
  Writeback& queue = *log.writeback.queue;
  queue.job_.set_hurried(true);
  if (uint64_t between_steps = 0; !queue.step_began_ns_.compare_exchange_strong(between_steps, kCancelled)) return;
  queue.step_.log = nullptr;
  log.sync.detach_plan();
  log.sync.finish();
  queue.logs_.push_back(log);
}

// The timer lets the syncs of this iteration start first.
void Writeback::enqueue(Log::Parts& log, uint64_t dirty_bytes) {
  if (is_in_step(log)) return log.writeback.queue->count_dirty(log, dirty_bytes);
  if (log.writeback.queue != this) dequeue(log);
  log.writeback.queue = this;
  count_dirty(log, dirty_bytes);
  if (!log.ListHook<WritebackTag>::is_linked()) logs_.push_back(log);
  if (!running() && !due_.active()) queue_.loop_.timers().start(due_, queue_.loop_.now_ns());
}

void Writeback::count_dirty(Log::Parts& log, uint64_t dirty_bytes) {
  dirty_bytes_ += dirty_bytes - std::exchange(log.writeback.queued_bytes, dirty_bytes);
  if (backlog_) backlog_->set(dirty_bytes_);
}

void Writeback::dequeue(Log::Parts& log) {
  Writeback* queue = std::exchange(log.writeback.queue, nullptr);
  if (queue == nullptr) return;
  queue->count_dirty(log, 0);
  log.ListHook<WritebackTag>::unlink();
}

void Writeback::forget(Log::Parts& log) {
  make_way(log);
  dequeue(log);
  log.writeback = {};
}

void Writeback::start_next() {
  queue_.loop_.timers().cancel(due_);
  for (WorkStep step(queue_.loop_.budget()); !logs_.empty() && !running();) {
    if (step.must_yield()) {
      queue_.loop_.timers().start(due_, queue_.loop_.now_ns());
      break;
    }
    Log::Parts& log = logs_.front();
    logs_.pop_front();
    if (begin_step(log)) break;
    dequeue(log);
    if (log.writeback.goal > 0) queue_.want(log, std::exchange(log.writeback.goal, 0));
    if (is_catching_up(log)) queue_.note_durable(log);
  }
  queue_.report_durable();
  queue_.start();
}

// Returns false if the log needs no step, or if a sync is going to do the work.
bool Writeback::begin_step(Log::Parts& log) {
  if (!log.access.may(Activity::kWriteback)) return false;
  if (log.sync.in_flight() || log.ListHook<SyncTag>::is_linked()) return false;
  job_.set_hurried(false);
  if (!is_written_back(log, kind_, /*is_roll=*/log.writeback.goal > 0)) return false;
  const Dirty dirty = find_dirty(log);
  if (dirty.segment == nullptr || (log.writeback.goal > 0 && dirty.bytes_before_goal == 0)) return false;
  log.writeback.segment_base = dirty.segment->base_offset();
  // Opening a file may wait for the disk.
  const Result<FileFd> file = dirty.segment->is_open() ? dirty.segment->file() : sys_error(EAGAIN);
  log.writeback.position = file ? dirty.begin : dirty.end;
  if (!file) return false;
  const uint64_t smallest = job_.disk().min_step_bytes();
  const uint64_t step_bytes = job_.step_bytes(DiskOperation::kWrite);
  const uint64_t task_bytes = std::max<uint64_t>(kStepsPerWritebackTask * smallest / step_bytes, 1) * step_bytes;
  const uint64_t task_end = (dirty.begin + task_bytes) / (smallest / 2) * (smallest / 2);
  range_ = {*file, dirty.begin, std::min(dirty.end, task_end) - dirty.begin};
  written_bytes_ = 0;
  log.writeback.sync_requested = false;
  pin_ = SegmentPin(dirty.segment);
  step_.log = &log;
  log.sync.attach_plan(step_);
  log.sync.block();
  step_began_ns_ = 0;
  queue_.loop_.timers().start(watch_, queue_.loop_.now_ns() + (patience::kPromptly.oldest_ns() / 2));
  task_.paced = true;
  queue_.io_.run_task(task_.on_disk(within_.path));
  return true;
}

// After an error the step stays in progress, so no sync can start before the log has failed.
int32_t Writeback::work(FileSystem& files) {
  const DiskScheduler& disk = job_.disk();
  const auto confirm = [&] {
    uint64_t between_steps = 0;
    return step_began_ns_.compare_exchange_strong(between_steps, std::max<uint64_t>(disk.now_ns(), 1));
  };
  const uint64_t until_ns = disk.now_ns() + kMaxWritebackTaskNs;
  while (written_bytes_ < range_.length && job_.takes_steps() && disk.now_ns() < until_ns) {
    const FileRange rest{range_.file, range_.position + written_bytes_, range_.length - written_bytes_};
    const Result<uint64_t> wrote = job_.write_back_step(files, rest, confirm);
    if (!wrote) return -wrote.error().code;
    if (*wrote == 0) break;
    written_bytes_ += *wrote;
    step_began_ns_ = 0;
  }
  return 0;
}

// The wait for a thread or a turn is no sign of a congested disk.
void Writeback::watch_step() {
  operation_.drop();
  const uint64_t began_ns = step_began_ns_;
  if (began_ns != 0 && began_ns != kCancelled) within_.watch->track(DiskQueue::kSyncs, operation_, began_ns);
  queue_.loop_.timers().start(watch_, queue_.loop_.now_ns() + (patience::kPromptly.oldest_ns() / 2));
}

void Writeback::on_done(int32_t result) {
  queue_.loop_.timers().cancel(watch_);
  operation_.drop();
  if (written_bytes_ > 0) within_.watch->note_advance(DiskQueue::kSyncs, queue_.loop_.now_ns());
  pin_.reset();
  if (result < 0 && within_.marks) within_.marks->note_failed_sync();
  if (Log::Parts* log = std::exchange(step_.log, nullptr)) {
    log->sync.detach_plan();
    log->writeback.position += written_bytes_;
    result == 0 && log->access.may(Activity::kBookkeeping) ? continue_with(*log) : dequeue(*log);
    queue_.finish_writeback(*log, result);
  }
  start_next();
}

// A log that waits for its sync keeps its place.
void Writeback::continue_with(Log::Parts& log) {
  if (is_catching_up(log)) queue_.note_durable(log);  // Its follower may fetch again.
  const uint64_t dirty_bytes = find_dirty(log).total_bytes;
  if (log.writeback.goal == 0 && dirty_bytes < job_.disk().min_step_bytes()) return dequeue(log);
  enqueue(log, dirty_bytes);
  if (log.writeback.goal > 0) logs_.splice(logs_.begin(), logs_, logs_.iterator_to(log));
}

}  // namespace pelton::storage
