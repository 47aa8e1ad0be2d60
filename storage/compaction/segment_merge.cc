#include "storage/compaction/segment_merge.h"

#include <algorithm>
#include <optional>
#include <span>
#include <tuple>
#include <utility>

namespace pelton::storage {
namespace {

constexpr size_t kMaxFilesPerStep = 256;
// Retention deletes a segment when its newest record expires. Merging only within one of this many periods of
// retention.ms limits how much longer the other records stay.
constexpr int64_t kPeriodsPerRetention = 4;

}  // namespace

SegmentMerge::SegmentMerge(const CompactionPlan& plan, std::vector<CompactionPlan::Source> segments,
                           const MergeLimits& limits, RoundReport& report)
    : plan_(plan), report_(report), segments_(std::move(segments)), limits_(limits), swap_(plan.unfinished_swap) {
  if (plan.retention_ms < 0 || find_merge_groups(plan, segments_, limits).empty()) classified_ = segments_.size();
}

Result<SegmentMerge::Step> SegmentMerge::run() {
  if (swap_) return continue_swap();
  if (classified_ == segments_.size() && !output_) return begin_group();
  Status done = output_ ? copy_some() : classify_some();
  if (done) return Step::kMore;
  if (!output_) return std::unexpected(done.error());
  std::ignore = remove_cleaned_files(plan_, output_->base_offset());
  output_.reset();
  reader_.reset();
  bool source_unusable = done.error().code == EBADMSG || done.error().code == ENOENT;
  if (!source_unusable || at_ == groups_.back().end) return std::unexpected(done.error());
  exclude(at_);
  return Step::kMore;
}

Status SegmentMerge::sync_directory() {
  return report_.note_directory_sync(plan_.files->sync_directory(*plan_.directory));
}

// A wrong time index can only change the grouping, because the merged index is built from the batches. A segment
// without timestamps expires by its modification time, which a merge would reset, so it is not merged.
Status SegmentMerge::classify_some() {
  int64_t period_ms = std::max<int64_t>(plan_.retention_ms / kPeriodsPerRetention, 1);
  for (size_t end = std::min(classified_ + kMaxFilesPerStep, segments_.size()); classified_ < end; ++classified_) {
    CompactionPlan::Source& source = segments_[classified_];
    if (source.merge_class == CompactionPlan::kNeverMerged) continue;
    IndexBlockCache blocks;
    TimeIndex index(*plan_.files, blocks, source.base_offset);
    Result<TimeIndexEntry> largest = index.last(plan_.path(source.base_offset, kTimeIndexSuffix));
    if (!largest && largest.error().code != EBADMSG && largest.error().code != ENOENT) {
      return report_.note_read_error(largest.error());
    }
    bool has_time = largest && largest->timestamp >= 0;
    source.merge_class = has_time ? largest->timestamp / period_ms : CompactionPlan::kNeverMerged;
  }
  return {};
}

// A .cleaned file that a failed round left would make a startup discard a committed swap. The first sync makes the
// earlier renames durable. The sync before the first stage of the swap covers the removals.
Status SegmentMerge::remove_stale_files() {
  if (Status synced = sync_directory(); !synced) return synced;
  Result<std::vector<DirectoryEntry>> entries = plan_.files->list(*plan_.directory);
  if (!entries) return std::unexpected(entries.error());
  for (const DirectoryEntry& entry : *entries) {
    if (entry.is_directory || !entry.name.ends_with(kCleanedSuffix)) continue;
    Status removed = plan_.files->unlink(*plan_.directory + "/" + entry.name);
    if (!removed && removed.error().code != ENOENT) return removed;
  }
  stale_files_removed_ = true;
  return {};
}

Result<SegmentMerge::Step> SegmentMerge::begin_group() {
  // Merged segments are smaller than their sources were, so they may form new groups.
  if (groups_.empty()) groups_ = find_merge_groups(plan_, segments_, limits_);
  if (groups_.empty()) return Step::kDone;
  if (!stale_files_removed_) {
    if (Status removed = remove_stale_files(); !removed) return std::unexpected(removed.error());
  }
  at_ = groups_.back().begin;
  auto output = CleanedSegment::create(plan_, segments_[at_].base_offset, report_);
  if (!output) return std::unexpected(output.error());
  output_ = std::move(*output);
  return Step::kMore;
}

Status SegmentMerge::copy_some() {
  uint64_t step_end = report_.bytes_moved + kCompactionStepBytes;
  size_t last_file = at_ + kMaxFilesPerStep;
  while (at_ < groups_.back().end) {
    if (report_.bytes_moved >= step_end || at_ == last_file) return {};
    if (Status copied = reader_ ? copy_next() : open_source(); !copied) return copied;
  }
  return finish_copy();
}

Status SegmentMerge::open_source() {
  auto reader = SourceReader::open(plan_, segments_[at_], report_);
  if (!reader) return std::unexpected(reader.error());
  reader_ = std::move(*reader);
  auto aborted = read_aborted_of(plan_, segments_[at_].base_offset, report_);
  if (!aborted) return std::unexpected(aborted.error());
  for (const AbortedTransaction& entry : *aborted) output_->append(entry);
  return {};
}

Status SegmentMerge::copy_next() {
  Result<std::optional<proto::BatchView>> next = reader_->next();
  if (!next) return std::unexpected(next.error());
  if (!*next) {
    reader_.reset();
    ++at_;
    return {};
  }
  const proto::BatchView& batch = **next;
  if (!is_intact(batch)) {
    return report_.stop_at({UnreadableData::Kind::kCorruptBatch, reader_->path(), batch.base_offset()});
  }
  if (batch.count() > 0 || batch.has_producer_id() || plan_.begins_epoch(batch.base_offset())) {
    return output_->append(batch);
  }
  // The group's last batch always stays, because its offset tells a startup which segments a .swap file replaces.
  auto later = std::span(segments_).subspan(at_ + 1, groups_.back().end - at_ - 1);
  bool ends_group =
      reader_->at_last_batch() && std::ranges::all_of(later, [](const auto& source) { return source.size == 0; });
  return ends_group ? output_->append(batch) : Status();
}

Status SegmentMerge::finish_copy() {
  if (Status finished = output_->finish(); !finished) return finished;
  auto replaced = std::span(segments_).subspan(groups_.back().begin, groups_.back().end - groups_.back().begin);
  swap_ = std::make_shared<SegmentSwap>();
  swap_->replaced.assign(replaced.begin(), replaced.end());
  swap_->size = output_->size();
  swap_->has_transaction_index = output_->has_aborted();
  output_.reset();
  return {};
}

Result<SegmentMerge::Step> SegmentMerge::continue_swap() {
  if (Status synced = sync_directory(); !synced) {
    if (swap_->stage == SegmentSwap::Stage::kStageIndexes) {
      std::ignore = remove_cleaned_files(plan_, swap_->base_offset());
    }
    return std::unexpected(synced.error());
  }
  if (swap_->stage != SegmentSwap::Stage::kDone) return Step::kSwap;
  std::shared_ptr<SegmentSwap> swap = std::exchange(swap_, nullptr);
  if (swap->cancelled) {
    if (Status removed = remove_cleaned_files(plan_, swap->base_offset()); !removed) {
      return std::unexpected(removed.error());
    }
    if (swap->cancelled->code != ENOENT) return std::unexpected(*swap->cancelled);
  }
  if (groups_.empty()) return Step::kMore;  // The swap came from an earlier round.
  MergeGroup group = groups_.back();
  if (swap->cancelled) {
    exclude(group.begin);
    return Step::kMore;
  }
  segments_[group.begin].size = swap->size;
  segments_[group.begin].end = swap->replaced.back().end;
  segments_.erase(segments_.begin() + static_cast<ptrdiff_t>(group.begin + 1),
                  segments_.begin() + static_cast<ptrdiff_t>(group.end));
  classified_ = segments_.size();
  groups_.pop_back();
  return Step::kMore;
}

void SegmentMerge::exclude(size_t index) {
  segments_[index].merge_class = CompactionPlan::kNeverMerged;
  groups_.clear();
}

}  // namespace pelton::storage
