#include "storage/log/write/sync_batch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "storage/file/write_budget.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

// A new log has a segment, partition.metadata, the leader epochs and its directory.
constexpr size_t kPathsOfNewLog = 4;
// New logs wait this long for more that could share their sync.
constexpr uint64_t kMaxSyncGatherNs = 20'000'000;
// After a shared sync has returned logs, none starts for this long.
constexpr uint64_t kBatchPauseNs = 100'000'000;

}  // namespace

bool SyncBatch::enabled() const {
  return within_.shared && within_.shared->available() && queue_.loop_.now_ns() >= paused_until_ns_;
}

void SyncBatch::offer(Log::Parts& log) {
  if (enabled() && log.sync.end().offset < log.offsets.file_end().offset) queue_.want(log, log.sync.goal());
}

bool SyncBatch::queue_is_long() const {
  size_t paths = 0;
  for (Log::Parts& log : within_.wanted) {
    paths += SyncQueue::has_new_files(log) ? kPathsOfNewLog : 1;
    if (within_.shared->may_replace(paths)) return true;
  }
  return false;
}

// New logs arrive one by one as their files are created, so they would never form a long queue by themselves. Returns
// whether they should wait for more. The arrival of any other log ends the wait.
bool SyncBatch::gather() {
  const Log::Parts& newest = within_.wanted.back();
  const auto gathers = [](const Log::Parts& log) {
    return !log.sync.directory_durable() && log.sync.journal().member < 0;  // A checkpoint spreads its syncs.
  };
  if (!gathers(newest) || !gathers(within_.wanted.front())) return false;
  if (running()) return true;
  if (!within_.shared->may_replace(newest.storage.appends->pending_logs() * kPathsOfNewLog) && !gathered_) return false;
  if (!std::exchange(gathered_, true))
    queue_.loop_.timers().start(gather_timer_, queue_.loop_.now_ns() + kMaxSyncGatherNs);
  return gather_timer_.active() && newest.storage.appends->pending_logs() > 0;
}

bool SyncBatch::claim_queue() {
  if (more_plans_.pending()) return true;
  if (within_.wanted.empty()) gathered_ = false;
  if (within_.wanted.empty() || !enabled()) return false;
  if (gather()) return true;
  // syncfs would queue the disk's whole backlog ahead of the journal's rounds.
  if (within_.journal && within_.disk && within_.disk->write_budget().is_saturated()) return false;
  if (!queue_is_long()) return false;
  if (!running()) start();
  return true;
}

void SyncBatch::start() {
  gathered_ = false;
  WorkStep step(queue_.loop_.budget());
  while (!within_.wanted.empty() && plans_.size() < kMaxLogs) {
    if (step.must_yield()) return queue_.loop_.budget().defer(more_plans_);
    Log::Parts& log = within_.wanted.front();
    within_.wanted.pop_front();
    add(log);
  }
  if (plans_.empty()) return;
  queued_ = within_.wanted.size();
  within_.watch->track(DiskQueue::kSyncs, operation_, queue_.io_.now_ns());
  in_flight_.begin(*within_.disk);
  queue_.io_.run_task(task_.on_disk(within_.path));
}

void SyncBatch::continue_start() {
  start();
  queue_.start();
}

void SyncBatch::add(Log::Parts& log) {
  const bool due = SyncQueue::is_due(log);
  const bool offered = log.access.may(Activity::kBookkeeping) && log.config.synced() &&
                       log.sync.end().offset < log.offsets.file_end().offset;
  if (!due && !offered) return;
  SyncPlan& plan = plans_.emplace_back();
  queue_.plan(log, plan, due);
  std::vector<SyncPath>& paths = unsynced_.emplace_back(plan.paths);
  for (size_t i = log.segments.index_of(plan.next_segment); i < log.segments.size(); ++i) {
    if (log.segments[i].base_offset() <= plan.last_segment) paths.push_back({log.segments[i].path(kLogSuffix)});
  }
}

int32_t SyncBatch::work(FileSystem& /*files*/) { return within_.shared->sync(unsynced_, queued_) ? 0 : -EAGAIN; }

// After a failed fsync of a directory, only the log's own sync decides whether that failure concerns it.
void SyncBatch::requeue_unsynced() {
  const auto has_failed = [this](const std::string& directory) { return queue_.unsynced_.failure_of(directory) < 0; };
  SyncList returned;
  size_t index = 0;
  for (Plan& plan : plans_) {
    const std::vector<SyncPath>& left = unsynced_[index++];
    for (const SyncPath& each : left) plan.result = std::min(plan.result, -each.failure);
    if (plan.result < 0 && within_.marks) within_.marks->note_failed_sync();
    if (plan.log == nullptr || plan.result < 0) continue;
    if (left.empty() && !has_failed(*plan.log->directory) && !has_failed(within_.path)) continue;
    queue_.withdraw(plan);
    plan.log->sync.detach_plan();
    returned.push_back(*std::exchange(plan.log, nullptr));
    paused_until_ns_ = queue_.loop_.now_ns() + kBatchPauseNs;
  }
  within_.wanted.splice(within_.wanted.begin(), returned);
  unsynced_.clear();
}

void SyncBatch::on_done(int32_t result) {
  operation_.end(queue_.io_.now_ns());
  in_flight_.end();
  if (std::ranges::any_of(plans_, &SyncQueue::is_awaited)) {
    within_.disk->note_client_sync(queue_.io_.now_ns() - operation_.started_ns(), queue_.io_.now_ns());
  }
  if (result == 0) {
    ++queue_.counters_.file_system_syncs;
    queue_.counters_.file_system_sync_times.add(queue_.io_.now_ns() - operation_.started_ns());
  }
  requeue_unsynced();
  Log::Parts* marked = nullptr;
  for (const Plan& plan : plans_) {
    if (plan.log == nullptr || plan.result < 0) continue;
    if (SyncQueue::note_synced(*plan.log, plan.covers, !plan.paths.empty())) marked = plan.log;
  }
  if (marked != nullptr) queue_.write_marks(*marked);
  // An observer may destroy any log, which clears the pointer in its plan.
  for (const Plan& plan : plans_) {
    if (plan.log == nullptr) continue;
    plan.log->sync.detach_plan();
    if (queue_.end_sync(*plan.log, plan.result)) queue_.note_durable(*plan.log);
  }
  queue_.report_durable();
  plans_.clear();
  queue_.start();
}

}  // namespace pelton::storage
