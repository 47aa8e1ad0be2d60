#include "storage/compaction/compaction.h"

#include <algorithm>
#include <utility>

namespace pelton::storage {
namespace {

// Of all transaction indexes together: a round with more aborted transactions fails.
constexpr size_t kMostAborted = size_t{4} << 20;
// Cleaning a segment takes several syncs however small it is, so long runs of tiny segments are merged first. The copy
// is kept small because it needs disk space before cleaning has freed any.
constexpr MergeLimits kMergeBeforeCleaning = {.max_bytes = uint64_t{4} << 20, .min_segments = 16};

}  // namespace

Compaction::Compaction(CompactionPlan plan)
    : plan_(std::move(plan)), files_(*plan_.files), clean_end_(plan_.dirty_from) {
  cleaning_due_ = !plan_.merge_only;
  merge_.emplace(plan_, plan_.merge_candidates(cleaning_due_ ? plan_.end : clean_end_),
                 cleaning_due_ ? kMergeBeforeCleaning : MergeLimits(), report_);
}

Compaction::Step Compaction::run() {
  Result<Step> step = run_pass();
  if (step) return *step;
  error_ = step.error();
  // The unfinished files may be what fills the disk.
  if (writing_) (void)remove_cleaned_files(plan_, writing_->base_offset());
  writing_.reset();
  return Step::kFailed;
}

Result<Compaction::Step> Compaction::run_pass() {
  if (merge_) return merge_some();
  if (indexing_) return index_some();
  if (audit_) return audit_some();
  return writing_ ? rewrite_some() : begin_segment();
}

Result<Compaction::Step> Compaction::read_aborted() {
  std::vector<AbortedTransaction> all = std::move(plan_.aborted);
  for (const CompactionPlan::Source& source : plan_.segments) {
    auto aborted = read_aborted_of(plan_, source.base_offset, report_);
    if (!aborted) return std::unexpected(aborted.error());
    if (all.size() + aborted->size() > kMostAborted) return sys_error(ENOMEM);
    all.insert(all.end(), aborted->begin(), aborted->end());
  }
  has_transactions_ = !all.empty();
  cleaner_.emplace(plan_, std::move(all));
  return Step::kMore;
}

// Returns false if the segment is gone. The owner checks with missing_end() that retention has deleted it.
Result<bool> Compaction::open_source() {
  auto reader = SourceReader::open(plan_, plan_.segments[at_], report_);
  if (reader) reading_ = std::move(*reader);
  if (!reader && reader.error().code != ENOENT) return std::unexpected(reader.error());
  if (!reader) missing_end_ = std::max(missing_end_, plan_.segments[at_].end);
  return reader.has_value();
}

Result<Compaction::Step> Compaction::index_some() {
  for (uint64_t step_end = bytes_moved() + kCompactionStepBytes; bytes_moved() < step_end;) {
    if (!reading_) {
      // The last one that begins before what is dirty, and those behind it.
      while (at_ + 1 < plan_.segments.size() && plan_.segments[at_ + 1].base_offset <= plan_.dirty_from) ++at_;
      if (Result<bool> opened = open_source(); !opened) return std::unexpected(opened.error());
    }
    Result<std::optional<proto::BatchView>> batch = std::nullopt;
    if (reading_) batch = reading_->next();
    if (!batch) return std::unexpected(batch.error());
    Result<bool> more = true;
    if (*batch) {
      has_transactions_ = has_transactions_ || (*batch)->transactional();
      more = cleaner_->index(**batch);
      if (!more) return std::unexpected(more.error());
      if (*more) continue;
    }
    reading_.reset();
    if (*more && ++at_ < plan_.segments.size()) continue;
    indexing_ = false;
    at_ = 0;
    if (has_transactions_) audit_.emplace(plan_, cleaner_->transactions(), report_);
    return Step::kMore;
  }
  return Step::kMore;
}

Result<Compaction::Step> Compaction::audit_some() {
  Result<bool> done = audit_->run();
  if (!done) return std::unexpected(done.error());
  if (*done) audit_.reset();
  return Step::kMore;
}

// Of the segments before, when one was put in place since the last time. Those of earlier rounds count too.
Status Compaction::sync_names() {
  if (names_synced_) return {};
  Status synced = report_.note_directory_sync(files_.sync_directory(*plan_.directory));
  names_synced_ = synced.has_value();
  return synced;
}

Result<Compaction::Step> Compaction::begin_segment() {
  reading_.reset();
  if (Status synced = sync_names(); !synced) return std::unexpected(synced.error());
  // A power loss can no longer bring the old file back, so it may shrink.
  if (replaced_ && files_.shrink_unlinked(replaced_->fd(), kCompactionStepBytes) > 0) return Step::kMore;
  replaced_.reset();
  if (at_ == plan_.segments.size() || plan_.segments[at_].base_offset >= cleaner_->clean_end()) {
    clean_end_ = cleaner_->clean_end();
    cleaner_.reset();  // Merging needs no keys.
    cleaning_due_ = false;
    merge_.emplace(plan_, plan_.merge_candidates(clean_end_), MergeLimits(), report_);
    return Step::kMore;
  }
  Result<bool> opened = open_source();
  if (!opened) return std::unexpected(opened.error());
  if (!*opened) {
    // Deleted. That has to be on stable storage too before tombstones behind it go.
    plan_.segments[at_++].merge_class = CompactionPlan::kNeverMerged;
    names_synced_ = false;
    return Step::kMore;
  }
  auto output = CleanedSegment::create(plan_, plan_.segments[at_].base_offset, report_);
  if (!output) return std::unexpected(output.error());
  writing_ = std::move(*output);
  changed_ = false;
  removed_records_ = 0;
  return Step::kMore;
}

// An error ends the round. It cannot go on after this segment, because removing tombstones there would bring back the
// records in this one.
Result<Compaction::Step> Compaction::rewrite_some() {
  for (uint64_t step_end = bytes_moved() + kCompactionStepBytes; bytes_moved() < step_end;) {
    if (changed_ && writing_->has_deferred()) {
      if (Status copied = writing_->copy_deferred(reading_->fd()); !copied) return std::unexpected(copied.error());
      continue;
    }
    Result<std::optional<proto::BatchView>> batch = reading_->next();
    if (!batch) return std::unexpected(batch.error());
    if (!*batch) return end_segment();
    if (Status wrote = rewrite_batch(**batch); !wrote) return std::unexpected(wrote.error());
  }
  return Step::kMore;
}

Status Compaction::rewrite_batch(const proto::BatchView& batch) {
  cleaned_batch_.clear();
  Result<bool> changed = cleaner_->clean(batch, reading_->at_last_batch(), cleaned_batch_);
  if (!changed) return std::unexpected(changed.error());
  changed_ = changed_ || *changed;
  if (*changed) {
    const int64_t kept = cleaned_batch_.empty() ? 0 : proto::BatchView(cleaned_batch_).count();
    removed_records_ += batch.count() - kept;
  }
  if (auto kind = cleaner_->take_unreadable()) {
    report_.note_unreadable({*kind, reading_->path(), batch.base_offset()});
    plan_.segments[at_].merge_class = CompactionPlan::kNeverMerged;  // The warning names this file.
  }
  for (const AbortedTransaction& aborted : cleaner_->take_aborted()) writing_->append(aborted);
  if (!changed_) writing_->defer(batch);
  return changed_ && !cleaned_batch_.empty() ? writing_->append(proto::BatchView(cleaned_batch_)) : Status();
}

// A recovery that began with one of them would wait for the markers that went.
Status Compaction::forget_snapshots() {
  if (!cleaner_->take_markers_went()) return {};
  for (int64_t offset : plan_.snapshots) {
    if (offset > plan_.segments[at_].base_offset) break;
    Status removed = files_.unlink(plan_.path(offset, kSnapshotSuffix));
    if (!removed && removed.error().code != ENOENT) return removed;
  }
  return report_.note_directory_sync(files_.sync_directory(*plan_.directory));
}

Result<Compaction::Step> Compaction::end_segment() {
  CompactionPlan::Source& source = plan_.segments[at_];
  Status done = changed_ ? writing_->finish() : remove_cleaned_files(plan_, source.base_offset);
  if (done && changed_) done = forget_snapshots();
  if (!done) return std::unexpected(done.error());
  const uint64_t old_size = std::exchange(source.size, writing_->size());
  writing_.reset();
  ++at_;
  if (!changed_) return Step::kMore;
  rewritten_ = {source.base_offset, source.size, old_size, removed_records_};
  names_synced_ = false;
  // The old file stays open until the next step: who closes it last frees its blocks.
  if (auto old = OpenFile::open(files_, reading_->path(), OpenMode::kReadWrite)) replaced_.emplace(std::move(*old));
  return Step::kRewritten;
}

Result<Compaction::Step> Compaction::merge_some() {
  Result<SegmentMerge::Step> step = merge_->run();
  if (!step) return std::unexpected(step.error());
  if (*step == SegmentMerge::Step::kSwap) return Step::kSwap;
  if (*step == SegmentMerge::Step::kMore) return Step::kMore;
  if (!cleaning_due_) return Step::kDone;
  // The merge has had all segments except those below the log start.
  std::erase_if(plan_.segments, [this](const auto& source) { return source.end > plan_.log_start_offset; });
  for (const CompactionPlan::Source& source : merge_->segments()) {
    const bool never_merged = source.merge_class == CompactionPlan::kNeverMerged;
    plan_.segments.push_back({source.base_offset, source.size, source.end, never_merged ? source.merge_class : 0});
  }
  merge_.reset();
  return read_aborted();
}

}  // namespace pelton::storage
