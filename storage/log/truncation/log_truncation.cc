#include "storage/log/truncation/log_truncation.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "storage/file/lookup_files.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/files/remote_prefix.h"
#include "storage/log/files/segment_renames.h"
#include "storage/log/truncation/log_cut.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/log_tail.h"
#include "storage/log/write/resume_points.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

constexpr uint64_t kMinTruncationPollNs = 1'000'000;
constexpr uint64_t kMaxTruncationPollNs = 100'000'000;
constexpr uint64_t kTruncationRetryNs = 1'000'000'000;

}  // namespace

void Log::start_truncation(int64_t offset, bool restart, KeepCut keep, std::shared_ptr<const RemotePrefix> prefix) {
  Parts& log = *parts_;
  if (!log.access.may(Activity::kTruncation)) return;
  offset = std::max<int64_t>(offset, 0);
  log.epochs.follow();
  if (!restart && offset >= log.offsets.next()) {
    log.epochs.drop_empty_from(log.offsets.next());
    return;
  }
  log.findings.on_truncation(offset, restart);
  ++log.truncations;
  log.tiering.on_truncation();
  ResumePoints::forget(log);
  log.producers.limit_idle_offset(restart ? 0 : offset);
  log.access.begin(Activity::kTruncation);
  log.truncation = std::make_shared<LogTruncation>(log, CutRequest{offset, restart, keep, std::move(prefix)});
}

void Log::truncate(int64_t offset, KeepCut keep) { start_truncation(offset, /*restart=*/false, keep); }
void Log::restart_at(int64_t offset) { start_truncation(offset, /*restart=*/true, KeepCut::kNothing); }
void Log::restart_after(RemotePrefix prefix, KeepCut keep) {
  const int64_t end = prefix.end_offset;
  start_truncation(end, /*restart=*/true, keep, std::make_shared<RemotePrefix>(std::move(prefix)));
}
bool Log::truncating() const { return parts_->access.is_active(Activity::kTruncation) && !parts_->state.failed(); }
uint32_t Log::truncations() const { return parts_->truncations; }

LogTruncation::LogTruncation(Log::Parts& log, const CutRequest& request)
    : log_(log), request_(request), began_ns_(log.storage.loop.now_ns()) {
  log_.storage.loop.timers().start(timer_, began_ns_);
}

LogTruncation::~LogTruncation() {
  log_.storage.loop.timers().cancel(timer_);
  log_.storage.files->work().detach(*log_.directory, this);
}

void LogTruncation::poll_again() {
  Loop& loop = log_.storage.loop;
  const uint64_t pause_ns = std::clamp((loop.now_ns() - began_ns_) / 8, kMinTruncationPollNs, kMaxTruncationPollNs);
  loop.timers().start(timer_, loop.now_ns() + pause_ns);
}

void LogTruncation::step() {
  if (log_.state.failed()) return fail(log_.state.failure());
  if (const int32_t result = log_.storage.files->unsynced().failure_of(*log_.directory); result < 0) {
    return fail({-result});
  }
  if (phase_ == Phase::kDrain) {
    if (!drained()) return poll_again();
    take_files();
  }
  if (phase_ == Phase::kPlan) return run([cutter = cutter_](FileSystem&) { return cutter->plan(); });
  std::optional<DurableMarks::SlotWrite> mark;
  if (log_.sync.mark()) {
    const DurableMarks& marks = *log_.sync.directory()->marks;
    if (marks.writing() && marks.background_writes() == stale_marks_write_) return poll_again();
    mark = marks.slot_write(*log_.sync.mark());
  }
  claims_synced_ = false;
  run([cutter = cutter_, mark](FileSystem&) { return cutter->begin(mark); });
}

// Starts whatever is missing until the log is completely synced and has no journal entry.
bool LogTruncation::drained() {
  ShardStorage& storage = log_.storage;
  if (log_.unmade && !log_.state.paused(storage.loop.now_ns())) storage.appends->create_files(log_);
  if (!may_after_tail(log_, Activity::kCut) || log_.pending) return false;
  const bool synced = log_.sync.end().offset >= log_.offsets.written_end().offset && !SyncQueue::has_new_files(log_);
  if (!synced) {
    storage.syncs->want(log_, log_.offsets.written_end().offset);
    storage.appends->mark_dirty(log_);  // The end of the iteration starts the sync.
  }
  const bool released = storage.syncs->may_change_below(log_, log_.offsets.next());
  return synced && released && !log_.sync.in_flight() && !storage.files->work().busy(*log_.directory);
}

// The renames of retention and compaction have finished. The cutter finds their results in the directory.
void LogTruncation::take_files() {
  phase_ = Phase::kPlan;
  log_.access.begin(Activity::kCut);
  log_.storage.syncs->forget(log_);
  log_.storage.loop.timers().cancel(log_.sync.flush_timer());
  log_.sync.journal() = {};
  log_.tail = {};
  end_renames(log_);
  log_.compaction.end_swap();
  cutter_ = std::make_shared<LogCutter>(log_, request_);
}

void LogTruncation::run(DirectoryWork::Work work) {
  DirectoryWork& jobs = log_.storage.files->work();
  DirectorySync& within = *log_.sync.directory();
  if (!within.cuts) within.cuts = std::make_unique<CutBarrier>(log_.storage.loop, jobs, *log_.home, within);
  within.cuts->expect(*this);
  jobs.run(*log_.directory, this, std::move(work), [this, &barrier = *within.cuts](Status outcome) {
    unlink();
    on_worked(outcome);  // It may destroy this object.
    barrier.start_if_complete();
  });
  jobs.prioritize(*log_.directory);
}

// After an error, it fails the log or schedules another attempt.
bool LogTruncation::may_continue(Status outcome) {
  if (log_.state.failed()) {
    fail(log_.state.failure());
  } else if (outcome) {
    return true;
  } else if (is_transient(outcome.error())) {
    log_.suspend(outcome.error());
    log_.storage.loop.timers().start(timer_, log_.storage.loop.now_ns() + kTruncationRetryNs);
  } else {
    fail(outcome.error());
  }
  return false;
}

void LogTruncation::on_worked(Status outcome) {
  if (!may_continue(outcome)) return;
  if (phase_ == Phase::kPlan) {
    lower_claims();
    step();
  } else if (cutter_->done()) {
    finish();
  } else {
    log_.sync.directory()->cuts->wait(*this, std::exchange(cutter_->unsynced(), {}), !claims_synced_);
  }
}

// Even a finished cut takes another job, which spreads the calls of finish() over many event loop iterations.
void LogTruncation::on_round_done(Status claims, std::vector<SyncPath> unsynced) {
  cutter_->unsynced() = std::move(unsynced);
  if (!may_continue(claims)) return;
  claims_synced_ = true;
  run([cutter = cutter_](FileSystem&) { return cutter->advance(); });
}

// Periodic checkpoints and the durable marks take their values from the log, so they cannot raise the claims again.
void LogTruncation::lower_claims() {
  const CheckpointLimits& limits = cutter_->limits();
  phase_ = Phase::kCut;
  log_.sync.claim_only(limits.recovery_point);
  log_.offsets.limit_start(limits.log_start_offset);
  log_.compaction.limit_clean_end(limits.end_offset);
  log_.producers.limit_idle_offset(limits.end_offset);
  log_.set_mark();
  if (log_.sync.mark()) stale_marks_write_ = log_.sync.directory()->marks->background_writes();
}

void LogTruncation::finish() {
  const std::shared_ptr<LogTruncation> self = std::move(log_.truncation);
  log_.access.end(Activity::kTruncation);
  ShardStorage& storage = log_.storage;
  log_.segments.retire_all_unlinked();
  cutter_->result().move_into(log_);
  log_.active().start_empty();
  log_.segments.follow_active();
  log_.sync.journal() = {};
  log_.compaction.note_truncated();
  log_.retention.end_pass();
  log_.epochs.note_truncated(log_.offsets.next());
  log_.access.end(Activity::kCut);
  log_.set_mark();
  if (!cutter_->leftovers().empty()) storage.deletions->delete_files(std::move(cutter_->leftovers()), 0);
  for (const DamagedSpan& span : log_.segments.holding(log_.offsets.next() - 1).damage) {
    log_.observer.report_damage({span.first_offset, span.end_offset});
  }
  log_.observer.on_truncated();
}

// A load that replaces the failed log must not require records that may be gone.
void LogTruncation::fail(SysError error) {
  if (phase_ == Phase::kCut) log_.offsets.claim_only(log_.sync.end().offset);
  const bool only_read = phase_ == Phase::kPlan && error.code == ENODATA;
  if (has_begun() && !only_read && says_disk_failed(error) && log_.sync.mark()) {
    log_.sync.directory()->marks->note_failed_sync();
  }
  log_.access.end(Activity::kCut);
  log_.fail(error);
  log_.storage.appends->mark_dirty(log_);
}

}  // namespace pelton::storage
