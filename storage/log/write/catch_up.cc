#include "storage/log/write/catch_up.h"

#include <algorithm>

#include "reactor/base/duration.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/sync_queue.h"
#include "storage/log/write/write_gate.h"
#include "storage/log/write/writeback.h"

namespace pelton::storage {
namespace {

// These are multiples of the disk's smallest step, which makes them 16 MiB and 256 KiB. Without a writeback, only a
// sync makes room in the disk's budget.
constexpr uint64_t kStepsPerSyncAfterWriteback = 128;
constexpr uint64_t kStepsPerSyncWithoutWriteback = 2;
// A replica whose durable end stands still for 5 s counts as stalled.
constexpr int64_t kMaxCatchUpSyncDelayMs = 2'000;

uint64_t bytes_of_steps(const Log::Parts& log, uint64_t steps) { return steps * log.home->scheduler->min_step_bytes(); }

bool has_sync_pending(const Log::Parts& log) { return log.sync.in_flight() || log.ListHook<SyncTag>::is_linked(); }

}  // namespace

bool is_catching_up(const Log::Parts& log) { return log.offsets.written_end().offset <= log.writeback.catch_up_end; }

bool is_bulk_catch_up(const Log::Parts& log, int64_t end_offset, uint64_t bytes) {
  return end_offset <= log.writeback.catch_up_end && bytes >= bytes_of_steps(log, 1);
}

// The kernel writes a folio back as a whole, and a folio can be as large as the write that has created it.
uint64_t catch_up_call_bytes(const Log::Parts& log, int64_t end_offset) {
  const DiskScheduler& disk = *log.home->scheduler;
  if (end_offset > log.writeback.catch_up_end || !disk.pacing(log.storage.loop.now_ns())) return 0;
  return disk.step_bytes(DiskWork::kCatchUp, DiskOperation::kWrite);
}

void after_catch_up_write(Log::Parts& log) {
  const bool flush_due = log.sync.flush_due(log.config.flush_messages);
  const bool covers_more = log.sync.in_flight() && log.sync.covers().offset > log.sync.durable_end().offset;
  const uint64_t uncovered_bytes =
      log.segments.bytes_between(covers_more ? log.sync.covers() : log.sync.durable_end(), log.offsets.written_end());
  // A new log is not known to exist until its first sync.
  const bool is_new = !log.sync.directory_durable() && !has_sync_pending(log);
  const uint64_t steps = Writeback::of(log) != nullptr ? kStepsPerSyncAfterWriteback : kStepsPerSyncWithoutWriteback;
  if (flush_due && (is_new || uncovered_bytes >= bytes_of_steps(log, steps))) return want_catch_up_sync(log);
  if ((!flush_due && log.config.flush_ms == kFlushNever) || log.sync.flush_timer().active()) return;
  const int64_t delay_ms = flush_due ? std::min(log.config.flush_ms, kMaxCatchUpSyncDelayMs) : log.config.flush_ms;
  log.storage.loop.timers().start(log.sync.flush_timer(), log.storage.loop.now_ns() + ns_of_ms(delay_ms));
}

void want_catch_up_sync(Log::Parts& log) {
  Writeback* writeback = Writeback::of(log);
  if (writeback == nullptr || !writeback->sync_later(log, log.offsets.written_end().offset)) {
    log.storage.syncs->want_durable(log);
  }
}

void CatchUp::on_appended(bool paced) {
  log_.writeback.catch_up_end = log_.offsets.next();
  log_.writeback.catch_up_paced = paced;
  WriteGate::recount(log_);
}

// The next iteration applies flush.messages and flush.ms to what has not been synced.
void CatchUp::end() {
  if (std::exchange(log_.writeback.catch_up_end, -1) < 0 || !log_.access.may(Activity::kBookkeeping)) return;
  log_.storage.appends->mark_dirty(log_);
}

void CatchUp::request_sync() {
  if (!is_catching_up(log_) || !log_.access.may(Activity::kBookkeeping)) return;
  want_catch_up_sync(log_);
  log_.storage.syncs->start();
}

bool CatchUp::is_ahead() const {
  return is_catching_up(log_) && log_.access.may(Activity::kBookkeeping) && log_.writeback.queue != nullptr &&
         log_.writeback.goal > 0;
}

}  // namespace pelton::storage
