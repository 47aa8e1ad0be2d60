// The owner's part of a merge: the renames that replace several segments with one (segment_swap.h).
//
// The owner renames the files itself, because only it knows that the directory still belongs to this log. A topic can
// be deleted and created again while the disk thread works.
#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "storage/compaction/cleaned_segment.h"
#include "storage/compaction/segment_swap.h"
#include "storage/log/log_deletion.h"
#include "storage/log/log_parts.h"

namespace pelton::storage {
namespace {

// Each replaced segment takes up to five renames on the shard.
constexpr size_t kMaxSegmentsRemovedPerStage = 12;
constexpr std::array kSwappedIndexes = {kOffsetIndexSuffix, kTimeIndexSuffix, kTransactionIndexSuffix};

class SwapStages {
 public:
  SwapStages(Log::Parts& log, SegmentSwap& swap) : log_(log), swap_(swap) {}

  Status advance() {
    switch (swap_.stage) {
      case Stage::kStageIndexes:
        return cancel_on_error(stage_indexes());
      case Stage::kCommit:
        return cancel_on_error(commit());
      case Stage::kRemoveReplaced:
        return remove_replaced();
      case Stage::kRenameLog:
        return rename_log();
      case Stage::kRenameIndexes:
        return rename_indexes();
      case Stage::kCancel:
        return unstage_indexes();
      case Stage::kDone:
        break;
    }
    return {};
  }

 private:
  using Stage = SegmentSwap::Stage;

  std::string path(const char* suffix) const { return log_.path(segment_file_name(swap_.base_offset(), suffix)); }
  bool exists(const char* suffix) const { return suffix != kTransactionIndexSuffix || swap_.has_transaction_index; }
  Status stage(const char* suffix) {
    return log_.files.rename(path(suffix) + kCleanedSuffix, path(suffix) + kSwapSuffix);
  }

  Status cancel_on_error(Status outcome) {
    if (outcome) return {};
    swap_.cancelled = outcome.error();
    swap_.stage = Stage::kCancel;
    return {};
  }

  // Whether the log still has exactly the segments that were copied, followed by another one.
  bool sources_unchanged() const {
    size_t at = log_.segment_index(swap_.base_offset());
    if (at + swap_.replaced.size() >= log_.segments.size()) return false;
    for (const CompactionPlan::Source& source : swap_.replaced) {
      const Segment& segment = *log_.segments[at++];
      if (segment.base_offset() != source.base_offset || segment.size() != source.size) return false;
    }
    return true;
  }

  Status stage_indexes() {
    for (const char* suffix : kSwappedIndexes) {
      if (!exists(suffix)) continue;
      if (Status staged = stage(suffix); !staged) return staged;
    }
    swap_.stage = Stage::kCommit;
    return {};
  }

  Status unstage_indexes() {
    for (const char* suffix : kSwappedIndexes) {
      Status removed = log_.files.unlink(path(suffix) + kSwapSuffix);
      if (!removed && removed.error().code != ENOENT) return removed;
    }
    swap_.stage = Stage::kDone;
    return {};
  }

  Status commit() {
    if (!sources_unchanged()) return sys_error(ENOENT);
    if (Status staged = stage(kLogSuffix); !staged) return staged;
    replace_segments();
    int64_t base = swap_.base_offset();
    int64_t end = swap_.replaced.back().end;
    std::erase_if(log_.snapshots, [&](int64_t offset) { return offset > base && offset < end; });
    for (Log::Parts::Recent& entry : log_.recent) {
      if (entry.segment_base >= base && entry.segment_base < end) entry.segment_base = -1;
    }
    swap_.stage = Stage::kRemoveReplaced;
    return {};
  }

  // A reader that has pinned an old segment keeps its descriptor.
  void replace_segments() {
    ShardStorage& storage = log_.storage;
    auto merged =
        std::make_unique<Segment>(*storage.descriptors, *storage.index_blocks, log_.directory, swap_.base_offset());
    merged->set_size(swap_.size);
    merged->set_name_durable();  // The old files stay until the new name is durable.
    for (const char* suffix : kCleanedFiles) merged->set_swap_name(suffix, true);
    auto first = log_.segments.begin() + static_cast<ptrdiff_t>(log_.segment_index(swap_.base_offset()));
    auto last = first + static_cast<ptrdiff_t>(swap_.replaced.size());
    for (auto old = first; old != last; ++old) storage.descriptors->bury(std::move(*old));
    *first = std::move(merged);
    log_.segments.erase(first + 1, last);
  }

  // Unlinking a large file takes long, so the shard does it only when there is no room for a new name.
  Status remove(const std::string& name, std::vector<std::string>& renamed) {
    Status removed = log_.files.rename(name, name + kDeletedSuffix);
    if (removed) renamed.push_back(name + kDeletedSuffix);
    if (!removed && removed.error().code != ENOENT) removed = log_.files.unlink(name);
    return removed || removed.error().code == ENOENT ? Status() : removed;
  }

  Status remove_segment(int64_t base_offset, std::vector<std::string>& renamed) {
    for (const char* suffix : kCleanedFiles) {
      Status removed = remove(log_.path(segment_file_name(base_offset, suffix)), renamed);
      if (!removed) return removed;
    }
    if (base_offset == swap_.base_offset()) return {};
    return remove(log_.path(segment_file_name(base_offset, kSnapshotSuffix)), renamed);
  }

  Status remove_replaced() {
    std::vector<std::string> renamed;
    Status removed;
    size_t end = std::min(swap_.removed + kMaxSegmentsRemovedPerStage, swap_.replaced.size());
    while (removed && swap_.removed < end) {
      removed = remove_segment(swap_.replaced[swap_.removed].base_offset, renamed);
      if (removed) ++swap_.removed;
    }
    log_.storage.deletions->delete_files(std::move(renamed), 0);
    if (swap_.removed == swap_.replaced.size()) swap_.stage = Stage::kRenameLog;
    return removed;
  }

  // Does nothing for a file that an earlier attempt has renamed.
  Status remove_swap_suffix(const char* suffix) {
    Segment& merged = *log_.segments[log_.segment_index(swap_.base_offset())];
    if (exists(suffix) && merged.path(suffix) != path(suffix)) {
      if (Status renamed = log_.files.rename(merged.path(suffix), path(suffix)); !renamed) return renamed;
    }
    merged.set_swap_name(suffix, false);
    return {};
  }

  Status rename_log() {
    Status renamed = remove_swap_suffix(kLogSuffix);
    if (renamed) swap_.stage = Stage::kRenameIndexes;
    return renamed;
  }

  Status rename_indexes() {
    for (const char* suffix : kSwappedIndexes) {
      if (Status renamed = remove_swap_suffix(suffix); !renamed) return renamed;
    }
    swap_.stage = Stage::kDone;
    return {};
  }

  Log::Parts& log_;
  SegmentSwap& swap_;
};

}  // namespace

Status Log::advance_swap(const std::shared_ptr<SegmentSwap>& swap) {
  bool is_ours = swap->stage == SegmentSwap::Stage::kStageIndexes || swap == parts_->unfinished_swap;
  if (parts_->failed || parts_->closed || !is_ours) return sys_error(ECANCELED);
  Status advanced = SwapStages(*parts_, *swap).advance();
  parts_->unfinished_swap = swap->stage == SegmentSwap::Stage::kDone ? nullptr : swap;
  return advanced;
}

bool Log::has_unfinished_swap() const { return parts_->unfinished_swap != nullptr; }

}  // namespace pelton::storage
