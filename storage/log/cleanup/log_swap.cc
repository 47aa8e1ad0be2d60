// The owner's part of compaction: the renames that replace a segment with its rewritten copy, or several segments with
// their merged copy (segment_swap.h).
//
// The owner starts the renames, because only it knows that the directory still belongs to this log. A topic can be
// deleted and created again while the disk thread works. A worker performs them (segment_renames.h).
#include <algorithm>
#include <array>
#include <memory>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "storage/compaction/cleaned_segment.h"
#include "storage/compaction/segment_swap.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/files/segment_renames.h"
#include "storage/log/write/log_deletion.h"

namespace pelton::storage {
namespace {

// Each replaced segment takes up to five renames, and other work in the partition directory waits for them.
constexpr size_t kMaxSegmentsRemovedPerStage = 12;
constexpr std::array kSwappedIndexes = {kOffsetIndexSuffix, kTimeIndexSuffix, kTransactionIndexSuffix};

std::unique_ptr<Segment> make_replacement(Log::Parts& log, int64_t base_offset, uint64_t size) {
  auto segment =
      std::make_unique<Segment>(*log.storage.descriptors, *log.storage.index_blocks, log.directory, base_offset);
  segment->set_size(size);
  segment->set_name_durable();  // The old files stay until the new name is durable.
  return segment;
}

// Runs on the worker. The .log file goes first, because an old or missing index only costs time.
Status rename_rewritten(NameChanges& changes, const std::string& stem) {
  auto place = [&](const char* suffix) { return changes.rename(stem + suffix + kCleanedSuffix, stem + suffix); };
  if (Status placed = place(kLogSuffix); !placed) return placed;
  for (const char* suffix : {kOffsetIndexSuffix, kTimeIndexSuffix}) {
    if (!place(suffix)) std::ignore = changes.unlink(stem + suffix);
  }
  // The old transaction index has the same entries or more, so it stays if the new one cannot be renamed.
  Status placed = place(kTransactionIndexSuffix);
  if (!placed && placed.error().code == ENOENT) std::ignore = changes.unlink(stem + kTransactionIndexSuffix);
  return {};
}

// Readers switch to the new files first. Otherwise they could open a new file under its final name and use it with the
// size and the indexes of the old one.
Status start_rewrite(Log::Parts& log, int64_t base_offset, uint64_t size) {
  std::string stem = log.path(segment_file_name(base_offset, ""));
  if (!log.files.exists(stem + kLogSuffix + kCleanedSuffix)) return sys_error(ECANCELED);
  begin_renames(log, SegmentRenames::Purpose::kRewrite);
  for (const char* suffix : kCleanedFiles) {
    std::string cleaned = stem + suffix + kCleanedSuffix;
    // A segment without aborted transactions has no transaction index, and must not use the old one.
    log.renames->follow(stem + suffix, cleaned, log.files.exists(cleaned) ? stem + suffix : cleaned);
  }
  log.renames->keep(log.segments.exchange(make_replacement(log, base_offset, size)));
  log.renames->start([stem](NameChanges& changes) { return rename_rewritten(changes, stem); });
  return sys_error(EINPROGRESS);
}

// The segment object is made again, because an index that could not be renamed has changed under it.
Status end_rewrite(Log::Parts& log, int64_t base_offset, uint64_t size) {
  std::shared_ptr<SegmentRenames> renames = end_renames(log);
  Status placed = renames->outcome();
  std::unique_ptr<Segment> segment = placed ? make_replacement(log, base_offset, size) : renames->take_kept();
  log.storage.descriptors->bury_unlinked(log.segments.exchange(std::move(segment)));
  // ENOENT would say that the segment is gone, but it is still there with its old records.
  return !placed && placed.error().code == ENOENT ? sys_error(ECANCELED) : placed;
}

// Runs on the worker. A file is unlinked at once only when there is no room for its new name.
Status remove_replaced_file(NameChanges& changes, const std::string& name) {
  Status removed = changes.rename(name, name + kDeletedSuffix);
  if (removed) changes.doomed.push_back(name + kDeletedSuffix);
  if (!removed && removed.error().code != ENOENT) removed = changes.unlink(name);
  return removed || removed.error().code == ENOENT ? Status() : removed;
}

class SwapStages {
 public:
  SwapStages(Log::Parts& log, SegmentSwap& swap) : log_(log), swap_(swap) {}

  // Starts the renames of the current stage.
  Status start() {
    if (swap_.stage == Stage::kCommit && !sources_unchanged()) return cancel({ENOENT});
    if (swap_.stage == Stage::kDone) return {};
    begin_renames(log_, SegmentRenames::Purpose::kSwap);
    if (swap_.stage == Stage::kRemoveReplaced) {
      start_removal();
    } else if (swap_.stage == Stage::kCancel) {
      start_unstaging();
    } else {
      start_renames();
    }
    return sys_error(EINPROGRESS);
  }

  // Applies their result, and moves to the next stage.
  Status end() {
    std::shared_ptr<SegmentRenames> renames = end_renames(log_);
    Status outcome = renames->outcome();
    NameChanges& changes = renames->changes();
    switch (swap_.stage) {
      case Stage::kStageIndexes:
        return outcome ? proceed_to(Stage::kCommit) : cancel(outcome.error());
      case Stage::kCommit:
        return outcome ? commit() : cancel(outcome.error());
      case Stage::kRemoveReplaced:
        swap_.removed += changes.progress;
        log_.storage.deletions->delete_files(std::move(changes.doomed), 0);
        return swap_.removed == swap_.replaced.size() ? proceed_to(Stage::kRenameLog) : outcome;
      case Stage::kRenameLog:
        note_final_names(changes.progress);
        return outcome ? proceed_to(Stage::kRenameIndexes) : outcome;
      case Stage::kRenameIndexes:
        note_final_names(changes.progress);
        break;
      case Stage::kCancel:
      case Stage::kDone:
        break;
    }
    return outcome ? proceed_to(Stage::kDone) : outcome;
  }

 private:
  using Stage = SegmentSwap::Stage;

  std::string path(const char* suffix) const { return log_.path(segment_file_name(swap_.base_offset(), suffix)); }
  bool exists(const char* suffix) const { return suffix != kTransactionIndexSuffix || swap_.has_transaction_index; }
  Segment& merged() const { return log_.segments.holding(swap_.base_offset()); }

  Status proceed_to(Stage stage) {
    swap_.stage = stage;
    return {};
  }

  Status cancel(SysError error) {
    swap_.cancelled = error;
    return proceed_to(Stage::kCancel);
  }

  // Whether the log still has exactly the segments that were copied, followed by another one.
  bool sources_unchanged() const {
    size_t at = log_.segments.index_of(swap_.base_offset());
    if (at + swap_.replaced.size() >= log_.segments.size()) return false;
    for (const CompactionPlan::Source& source : swap_.replaced) {
      const Segment& segment = log_.segments[at++];
      if (segment.base_offset() != source.base_offset || segment.size() != source.size) return false;
    }
    return true;
  }

  // Returns the files that this stage renames, without those that an earlier attempt has renamed.
  std::vector<const char*> suffixes_to_rename() const {
    if (swap_.stage == Stage::kCommit || swap_.stage == Stage::kRenameLog) return {kLogSuffix};
    std::vector<const char*> suffixes;
    for (const char* suffix : kSwappedIndexes) {
      bool renamed = swap_.stage == Stage::kRenameIndexes && merged().path(suffix) == path(suffix);
      if (exists(suffix) && !renamed) suffixes.push_back(suffix);
    }
    return suffixes;
  }

  void start_renames() {
    bool staging = swap_.stage == Stage::kStageIndexes || swap_.stage == Stage::kCommit;
    std::vector<std::pair<std::string, std::string>> names;
    for (const char* suffix : suffixes_to_rename()) {
      std::string staged = path(suffix) + kSwapSuffix;
      if (staging) {
        names.emplace_back(path(suffix) + kCleanedSuffix, staged);
      } else {
        names.emplace_back(staged, path(suffix));
        log_.renames->follow(staged, staged, path(suffix));
      }
    }
    log_.renames->start([names](NameChanges& changes) {
      for (const auto& [from, to] : names) {
        if (Status renamed = changes.rename(from, to); !renamed) return renamed;
        ++changes.progress;
      }
      return Status();
    });
  }

  void note_final_names(size_t renamed) {
    std::vector<const char*> suffixes = suffixes_to_rename();
    for (size_t i = 0; i < renamed; ++i) merged().set_swap_name(suffixes[i], false);
    // The old transaction index is gone by now, so a segment that has none can use the final name.
    if (!exists(kTransactionIndexSuffix)) merged().set_swap_name(kTransactionIndexSuffix, false);
  }

  void start_unstaging() {
    log_.renames->start([stem = path("")](NameChanges& changes) {
      for (const char* suffix : kSwappedIndexes) {
        Status removed = changes.unlink(stem + suffix + kSwapSuffix);
        if (!removed && removed.error().code != ENOENT) return removed;
      }
      return Status();
    });
  }

  void start_removal() {
    std::vector<std::vector<std::string>> segments;
    size_t end = std::min(swap_.removed + kMaxSegmentsRemovedPerStage, swap_.replaced.size());
    for (size_t i = swap_.removed; i < end; ++i) {
      std::string stem = log_.path(segment_file_name(swap_.replaced[i].base_offset, ""));
      std::vector<std::string>& names = segments.emplace_back();
      for (const char* suffix : kCleanedFiles) names.push_back(stem + suffix);
      if (i > 0) names.push_back(stem + kSnapshotSuffix);
    }
    log_.renames->start([segments](NameChanges& changes) {
      for (const std::vector<std::string>& names : segments) {
        for (const std::string& name : names) {
          if (Status removed = remove_replaced_file(changes, name); !removed) return removed;
        }
        ++changes.progress;
      }
      return Status();
    });
  }

  // A reader that has pinned an old segment keeps its descriptor.
  Status commit() {
    int64_t base = swap_.base_offset();
    int64_t end = swap_.replaced.back().end;
    std::unique_ptr<Segment> segment = make_replacement(log_, base, swap_.size);
    for (const char* suffix : kCleanedFiles) segment->set_swap_name(suffix, true);
    log_.segments.merge(swap_.replaced.size(), end, std::move(segment));
    log_.producers.forget_snapshots(base + 1, end);
    return proceed_to(Stage::kRemoveReplaced);
  }

  Log::Parts& log_;
  SegmentSwap& swap_;
};

}  // namespace

Status LogCompaction::put_in_place(int64_t base_offset, uint64_t size) {
  if (!log_.access.may(Activity::kUpdate)) return sys_error(ECANCELED);
  if (log_.renames && log_.renames->finished(SegmentRenames::Purpose::kRewrite))
    return end_rewrite(log_, base_offset, size);
  const Access access = log_.access.ask(Activity::kRenames);
  if (access == Access::kWait) return sys_error(EINPROGRESS);
  size_t at = log_.segments.index_of(base_offset);
  bool there = at + 1 < log_.segments.size() && log_.segments[at].base_offset() == base_offset;
  if (there && access == Access::kGranted) return start_rewrite(log_, base_offset, size);
  std::vector<std::string> unused;
  unused.reserve(std::size(kCleanedFiles));
  for (const char* suffix : kCleanedFiles) {
    unused.push_back(log_.path(segment_file_name(base_offset, suffix)) + kCleanedSuffix);
  }
  log_.storage.deletions->delete_files(std::move(unused), 0);
  return sys_error(ENOENT);
}

Status LogCompaction::advance_swap(const std::shared_ptr<SegmentSwap>& swap) {
  bool is_ours = swap->stage == SegmentSwap::Stage::kStageIndexes || swap == unfinished_swap_;
  if (!log_.access.may(Activity::kCompaction) || !is_ours) return sys_error(ECANCELED);
  if (log_.renames && !log_.renames->finished(SegmentRenames::Purpose::kSwap)) return sys_error(EINPROGRESS);
  if (!log_.renames && !log_.access.may(Activity::kRenames)) return sys_error(EINPROGRESS);
  SwapStages stages(log_, *swap);
  Status advanced = log_.renames ? stages.end() : stages.start();
  if (swap->stage == SegmentSwap::Stage::kDone) {
    end_swap();
  } else if (!std::exchange(unfinished_swap_, swap)) {
    log_.access.begin(Activity::kSwap);
  }
  return advanced;
}

void LogCompaction::end_swap() {
  unfinished_swap_.reset();
  log_.access.end(Activity::kSwap);
}

}  // namespace pelton::storage
