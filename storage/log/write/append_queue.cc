#include "storage/log/write/append_queue.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "reactor/base/duration.h"
#include "storage/file/directory_work.h"
#include "storage/file/lookup_files.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/append_jobs.h"
#include "storage/log/write/catch_up.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/sync_queue.h"
#include "storage/log/write/write_gate.h"
#include "storage/segment/read_windows.h"

namespace pelton::storage {
namespace {

constexpr size_t kSpareWrites = 64;  // kept for the next turns
// A tail whose write has lacked space is written again after this time.
constexpr uint64_t kTailRetryNs = 1'000'000'000;

// Opens the active segment if that is possible without the disk, and returns whether its last page is in memory too.
bool end_is_in_memory(Log::Parts& log) {
  // The write reports any error.
  return try_lookup(*log.storage.files, [&] { std::ignore = log.active().look_at_last_page(); });
}

}  // namespace

AppendQueue::AppendQueue(Loop& loop, SyncQueue& syncs, StorageCounters& counters)
    : loop_(loop),
      syncs_(syncs),
      counters_(counters),
      write_end_(TurnEnd::bind<&AppendQueue::write_dirty>(this, kPhaseWrite)),
      workers_(loop) {}

AppendQueue::~AppendQueue() = default;

PendingAppends& AppendQueue::pending_of(Log::Parts& log) {
  if (log.pending) return *log.pending;
  if (spare_.empty()) {
    log.pending = std::make_unique<PendingAppends>();
  } else {
    log.pending = std::move(spare_.back());
    spare_.pop_back();
  }
  ++pending_logs_;
  log.pending->log = &log;
  return *log.pending;
}

void AppendQueue::release_if_idle(Log::Parts& log) {
  PendingAppends* pending = log.pending.get();
  if (pending == nullptr || pending->has_queued() || pending->has_job() || pending->done) return;
  pending->prefetched = false;
  pending->outcome.reset();
  --pending_logs_;
  if (spare_.size() < kSpareWrites) spare_.push_back(std::move(log.pending));
  log.pending.reset();
}

void AppendQueue::mark_dirty(Log::Parts& log) {
  if (bulk_scopes_ > 0) {
    if (!log.ListHook<DirtyTag>::is_linked()) {
      log.dirty_in_bulk = true;
      bulk_.push_back(log);
    }
    return loop_.budget().defer(more_bulk_);
  }
  if (std::exchange(log.dirty_in_bulk, false)) log.ListHook<DirtyTag>::unlink();
  if (!log.ListHook<DirtyTag>::is_linked()) dirty_.push_back(log);
  loop_.at_turn_end(write_end_);
}

void AppendQueue::create_files(Log::Parts& log) {
  if (!pending_of(log).preparing) start_creation_job(log);
}

void AppendQueue::drop(Log::Parts& log, SysError error) {
  if (!log.pending) return;
  PendingAppends& pending = *log.pending;
  pending.unlink();
  pending.rolls.clear();
  pending.roll_memory = 0;
  pending.newest.clear();
  pending.rolled_back = error;
  if (pending.done && !pending.outcome) pending.outcome = std::unexpected(error);
  if (pending.in_flight != nullptr) pending.in_flight->cancel();
}

void AppendQueue::abandon(Log::Parts& log, std::function<void()> released) {
  if (!log.pending) return;
  drop(log, {ECANCELED});
  abandon_jobs(log);
  log.pending->done = nullptr;
  if (DeferredWrite* write = std::exchange(log.pending->in_flight, nullptr)) {
    write->log = nullptr;
    write->released = std::move(released);
  }
  release_if_idle(log);
}

Status AppendQueue::write(Log::Parts& log) {
  DirectoryWork& jobs = log.storage.files->work();
  if (log.pending) log.pending->rolled_back.reset();
  while (log.pending && (log.pending->has_queued() || log.pending->has_job())) {
    workers_.finish(*log.pending);
    jobs.finish(*log.directory);
    if (log.pending && log.pending->has_queued()) advance(log, /*may_block=*/true);
    mark_dirty(log);
  }
  if (log.state.failed()) return std::unexpected(log.state.failure());
  if (log.pending && log.pending->rolled_back) return std::unexpected(*log.pending->rolled_back);
  return {};
}

// Takes the next step of a log that has pending state.
void AppendQueue::advance(Log::Parts& log, bool may_block) {
  PendingAppends& pending = *log.pending;
  if (pending.blocked() || !pending.has_queued() || !log.access.may(Activity::kWrite)) return;
  if (log.unmade) return start_creation_job(log);
  if (!pending.oldest().empty()) write_oldest(log, may_block);
  if (pending.rolls.empty() || pending.blocked() || !pending.oldest().empty()) return;
  if (!pending.saving) return start_roll_job(log);
  log.storage.files->work().prioritize(*log.directory);
}

void AppendQueue::write_oldest(Log::Parts& log, bool may_block) {
  PendingAppends& pending = *log.pending;
  PendingWrite& batches = pending.oldest();
  Segment& active = log.active();
  expect_invariant(log.access.may(Activity::kWrite) && !log.access.is_active(Activity::kCut), "a write needs access");
  if (!may_block && join_tail(log, batches)) return end_write(log, batches, {});
  if (log.has_tail()) {
    log.clear_tail();
    if (!is_tail_due(log)) return log.take_back({ENOSPC});  // Retention is deleting its segment.
    return pending.saving ? log.storage.files->work().prioritize(*log.directory) : start_save_job(log);
  }
  if (!may_block) {
    if (SyncQueue::holds_writes(log)) return;
    // Producers have had the end of the log read before their append, but coordinators have not.
    const bool prefetched = std::exchange(pending.prefetched, false);
    if (!active.is_open() && !prefetched && !end_is_in_memory(log)) return start_prefetch_job(log);
    const bool congested = workers_.must_defer(*log.sync.directory(), batches.bytes);
    if (congested || is_bulk_catch_up(log, batches.end_offset, batches.bytes)) return workers_.add(pending);
  }
  const Result<FileFd> file = active.file();
  if (!file) return log.take_back(file.error());
  const uint64_t started_ns = loop_.io().now_ns();
  const WriteOutcome outcome = write_batches(log.files, *file, active.written(), batches.pieces);
  workers_.note_direct_write(*log.sync.directory(), batches.bytes, loop_.io().now_ns() - started_ns);
  end_write(log, batches, outcome);
}

void AppendQueue::end_write(Log::Parts& log, PendingWrite& batches, const WriteOutcome& outcome) {
  Segment& active = log.active();
  counters_.writes += outcome.calls;
  if (!outcome.wrote) {
    if (log.state.failed()) return;
    if (!outcome.cut) return log.fail(outcome.cut.error());
    SyncQueue::note_cut(log);
    active.go_back(batches.before);
    return log.take_back(outcome.wrote.error());
  }
  counters_.bytes_written += batches.bytes;
  ReadWindow* window = log.has_tail() ? nullptr : active.window();
  if (window != nullptr) window->on_written(active.written(), batches.pieces, batches.bytes);
  active.set_written(active.written() + batches.bytes);
  log.offsets.note_written({batches.end_offset, active.base_offset(), active.written()}, !log.has_tail());
  log.sync.note_written(batches.records);
  log.producers.state().keep_below(batches.end_offset);
  if (!log.state.failed()) syncs_.note_written(log, batches.pieces, batches.bytes);
  batches.clear();
}

void AppendQueue::on_saved(Log::Parts& log) {
  // after_write() may have left a sync to this call, even if the log's first sync has ended since.
  if (!log.state.failed()) {
    after_write(log);
    loop_.at_turn_end(write_end_);
  }
  if (log.state.failed() || log.pending->has_queued() || has_files_to_save(log)) return mark_dirty(log);
  if (!log.ListHook<DirtyTag>::is_linked()) release_if_idle(log);
}

void AppendQueue::after_write(Log::Parts& log) {
  request_sync_if_due(log);
  WriteGate::recount(log);
}

void AppendQueue::request_sync_if_due(Log::Parts& log) {
  const LogConfig& config = log.config;
  // The first sync of a new log covers its leader epochs, so it waits for on_saved().
  if (!log.sync.directory_durable() && log.pending && log.pending->saving) return;
  if (!log.access.may(Activity::kBookkeeping) || log.offsets.written_end().offset <= log.sync.end().offset) return;
  if (is_catching_up(log)) return after_catch_up_write(log);
  if (log.sync.flush_due(config.flush_messages)) {
    syncs_.want_durable(log);
  } else if (config.flush_ms != kFlushNever && !log.sync.flush_timer().active()) {
    loop_.timers().start(log.sync.flush_timer(), loop_.now_ns() + ns_of_ms(config.flush_ms));
  }
}

// Observers append again, close or destroy logs, so the list is taken first.
// A log costs one unit, so that the few logs of an ordinary iteration never wait for long work.
void AppendQueue::write_some(DirtyLogs& logs, DeferredWork& rest) {
  DirtyLogs now;
  now.swap(logs);
  WorkStep step(loop_.budget());
  while (!now.empty() && !step.must_yield()) write_first(now);
  if (!now.empty()) loop_.budget().defer(rest);
  logs.splice(logs.begin(), now);
  workers_.start();
  syncs_.start();
}

void AppendQueue::flush() {
  syncs_.release_writes();
  DirtyLogs now;
  now.swap(dirty_);
  now.splice(now.end(), bulk_);
  while (!now.empty()) write_first(now);
  workers_.start();
  syncs_.start();
}

void AppendQueue::write_first(DirtyLogs& logs) {
  Log::Parts& log = logs.front();
  logs.pop_front();
  if (log.pending) advance(log, /*may_block=*/false);
  // Checkpoints wait for a tail until it is written or stuck, so its first attempt ignores a pause.
  const bool pauses = log.state.paused(loop_.now_ns()) && (log.tail.stuck || !is_tail_due(log));
  const bool writable = log.access.may(Activity::kDirectory) && !pauses;
  const bool has_job = log.pending && (log.pending->saving || !log.pending->rolls.empty());
  if (writable && !has_job && has_files_to_save(log)) {
    start_save_job(log);
  } else if (log.tail.stuck && !log.state.failed()) {
    loop_.timers().start(log.sync.flush_timer(), loop_.now_ns() + kTailRetryNs);
  }
  notify(log);
}

// Makes one call that may destroy the log. The log stays dirty if more calls are due.
void AppendQueue::notify(Log::Parts& log) {
  if (log.pending && log.pending->outcome) {
    const Status outcome = *std::exchange(log.pending->outcome, std::nullopt);
    mark_dirty(log);
    return std::exchange(log.pending->done, nullptr)(outcome);
  }
  release_if_idle(log);
  if (log.state.failed()) return log.tell_failure();
  if (log.state.suspension() && !(log.pending && log.pending->has_queued())) {
    mark_dirty(log);  // The batches that were written before the error are reported in the next iteration.
    return log.observer.on_suspended(log.state.take_suspension());
  }
  after_write(log);
  log.observer.on_written();
}

}  // namespace pelton::storage
