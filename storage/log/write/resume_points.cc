#include "storage/log/write/resume_points.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <iterator>
#include <utility>

#include "storage/file/lookup_files.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {

void ResumePoints::take_if_due(Log::Parts& log, const proto::BatchView& batch, uint64_t position) {
  if (!PointDraft::is_due(log)) return;
  log.bytes_after_resume_point = 0;
  if (!log.resume_points) log.resume_points = std::make_shared<ResumePoints>(log);
  log.resume_points->drop_superseded();
  log.resume_points->drafts_.push_back(
      std::make_shared<PointDraft>(log, batch.bytes().first(proto::kBatchHeaderSize), position));
}

void ResumePoints::forget(Log::Parts& log) {
  log.resume_points.reset();
  log.bytes_after_resume_point = log.newest_segment().size();
}

ResumePoints::~ResumePoints() {
  if (saving_) log_.storage.files->work().detach(*directory_, this);
  leave_queue();
}

// A log that is seldom synced keeps only the newest draft below each of its ends.
void ResumePoints::drop_superseded() {
  const std::array ends = {log_.sync.recovery_point(), log_.sync.covers().offset, log_.offsets.written_end().offset};
  for (size_t i = drafts_.size(); i-- > 1;) {
    const int64_t older = drafts_[i - 1]->offset();
    const int64_t newer = drafts_[i]->offset();
    if (newer > ends.back() || std::ranges::any_of(ends, [&](int64_t end) { return older <= end && end < newer; })) {
      continue;
    }
    drafts_.erase(drafts_.begin() + static_cast<ptrdiff_t>(i - 1));
  }
}

void ResumePoints::roll_back() {
  if (std::erase_if(drafts_, [&](const auto& draft) { return draft->offset() > log_.offsets.next(); }) > 0) {
    log_.bytes_after_resume_point += log_.config.resume_point_bytes;
  }
}

// After a failed sync, the page cache can hold bytes that no later sync writes.
bool ResumePoints::may_save() const {
  const DurableMarks* marks = log_.sync.directory()->marks.get();
  return log_.access.may(Activity::kWriteback) && !log_.storage.closing && (marks == nullptr || !marks->sync_failed());
}

void ResumePoints::save_durable() {
  if (queued_in_ != nullptr || drafts_.empty() || drafts_.front()->offset() > log_.sync.recovery_point()) return;
  queued_in_ = log_.sync.directory();
  queued_in_->resume_points.push_back(*this);
  start_first(*queued_in_);
}

void ResumePoints::start_first(DirectorySync& within) {
  while (!within.resume_points.empty()) {
    ResumePoints& first = within.resume_points.front();
    if (first.saving_) return;
    // A roll lowers the recovery point until its sync, which then queues the log again.
    const auto later = std::ranges::upper_bound(first.drafts_, first.log_.sync.recovery_point(), {},
                                                [](const auto& draft) { return draft->offset(); });
    if (later == first.drafts_.begin() || !first.may_save() || first.log_.sync.directory() != &within) {
      within.resume_points.pop_front();
      first.queued_in_ = nullptr;
      continue;
    }
    first.saving_ = *std::prev(later);
    first.drafts_.erase(first.drafts_.begin(), later);
    first.directory_ = first.log_.directory;
    first.step_ = Step::kWrite;
    first.start_step();
  }
}

void ResumePoints::leave_queue() {
  if (queued_in_ == nullptr) return;
  unlink();
  start_first(*std::exchange(queued_in_, nullptr));
}

// The jobs are short, because a roll of the log waits for them. The syncs run outside of them.
void ResumePoints::start_step() {
  if (step_ == Step::kWrite || step_ == Step::kRename) {
    auto work = [draft = saving_, directory = directory_, writes = step_ == Step::kWrite](FileSystem& files) {
      return writes ? draft->write(files, *directory) : draft->rename(files, *directory);
    };
    return log_.storage.files->work().run(*directory_, this, std::move(work),
                                          [this](Status outcome) { end_step(outcome); });
  }
  waiter_.owner = this;
  waiter_.done = [](void* owner, int32_t result) {
    auto& points = *static_cast<ResumePoints*>(owner);
    if (result < 0) points.log_.fail({-result});
    points.end_step(result < 0 ? sys_error(-result) : Status());
  };
  std::vector<SyncPath> paths{{.path = *directory_, .is_directory = true}};
  if (step_ == Step::kSyncFiles) paths = saving_->paths_to_sync(*directory_);
  log_.storage.syncs->want(*queued_in_, std::move(paths), waiter_);
  log_.storage.appends->mark_dirty(log_);  // The end of the iteration starts the sync.
}

// A point that lacks space or descriptors is tried again after the next sync. Any other error drops it.
void ResumePoints::end_step(Status outcome) {
  const bool continues = outcome && step_ != Step::kSyncDirectory;
  if (continues && may_save() && directory_ == log_.directory) {
    step_ = static_cast<Step>(std::to_underlying(step_) + 1);
    return start_step();
  }
  const bool waits = !outcome && is_transient(outcome.error());
  if (continues || waits) drafts_.insert(drafts_.begin(), saving_);
  saving_.reset();
  leave_queue();
  if (drafts_.empty()) return log_.resume_points.reset();
  if (!waits) save_durable();
}

}  // namespace pelton::storage
