// LogCompaction, the owner's part of compaction: what is due, and new segments in place of old ones.
#include <algorithm>

#include "reactor/base/log.h"
#include "storage/compaction/compaction.h"
#include "storage/compaction/merge_groups.h"
#include "storage/file/lookup_files.h"
#include "storage/file/open_file.h"
#include "storage/log/core/log_parts.h"
#include "storage/log/replay/transaction_check.h"
#include "storage/log/write/append_queue.h"
#include "storage/log/write/log_deletion.h"
#include "storage/log/write/sync_queue.h"

namespace pelton::storage {
namespace {

// Its newest record, or its file, is younger than min.compaction.lag.ms.
bool too_young(Segment& segment, int64_t now_ms, int64_t lag_ms) {
  if (lag_ms == 0) return false;
  auto young = [&](const Result<std::optional<int64_t>>& newest) {
    return !newest || !*newest || **newest > now_ms - std::min(lag_ms, now_ms);
  };
  // A segment that takes more reading than this is left to a later plan.
  uint64_t budget = uint64_t{32} << 20;
  return young(segment.indexed_newest_ms(budget)) || young(segment.confirmed_newest_ms(budget));
}

// A round opens segments by name, so this does too. Segment::removed() is false while a descriptor is still open.
bool stops_compaction(Log::Parts& log, Segment& segment) {
  Result<OpenFile> file = OpenFile::open(log.files, segment.path(kLogSuffix), OpenMode::kRead);
  if (file || file.error().code != ENOENT) return false;
  if (!std::exchange(segment.compaction_stop_logged, true)) {
    log_warn("Compaction stops before {}, which was removed. Put the file back, or restart the broker, which then "
             "says how to continue without its records", segment.path(kLogSuffix));
  }
  return true;
}

// An aborted record would then replace a committed one. Missing segments may have its marker, also if its producer has
// expired since. They may be put back or copied until an operator accepts their loss.
bool may_mistake_aborted_records(const Log::Parts& log) {
  return log.findings.has_uncertain_transactions() || log.findings.missing_from(0);
}

// Transactions that begin before `end` and were aborted behind it.
Status find_aborted_behind(const SegmentList& segments, int64_t end, std::vector<AbortedTransaction>& aborted) {
  for (size_t i = segments.index_of(end); i < segments.size(); ++i) {
    std::string name = segments[i].path(kTransactionIndexSuffix);
    Result<bool> complete = segments[i].transaction_index().collect(name, end, end, aborted);
    if (!complete) return std::unexpected(complete.error());
    if (*complete) break;
  }
  return {};
}

}  // namespace

// Returns a plan with the settings that every kind of round needs, and no segments.
CompactionPlan LogCompaction::empty_plan() const {
  CompactionPlan plan;
  // Not the shard's own way to files, which knows of the shard's lookups: a helper thread uses these.
  plan.files = &log_.storage.loop.io().files();
  plan.directory = log_.directory;
  plan.dirty_from = std::max(clean_end_, log_.segments[0].base_offset());
  plan.log_start_offset = log_.offsets.start();
  plan.retention_ms = log_.config.delete_policy ? log_.config.retention_ms : -1;
  plan.index_interval_bytes = log_.config.index_interval_bytes;
  plan.segment_bytes = static_cast<uint32_t>(log_.config.segment_bytes);
  plan.segment_index_bytes = static_cast<uint32_t>(log_.config.segment_index_bytes);
  for (const LeaderEpochEntry& entry : log_.epochs.history().entries()) {
    if (log_.config.replicated && entry.epoch > 0) plan.epoch_starts.push_back(entry.start_offset);
  }
  plan.unfinished_swap = unfinished_swap_;
  plan.merge_only = true;
  return plan;
}

// Returns the first offset of the oldest transaction whose outcome a power loss could still change, and has its marker
// synced for a later plan. If the marker were lost, the transaction would be aborted without the values it replaced.
int64_t LogCompaction::durable_outcomes_end() {
  forget_durable_markers();
  int64_t end = log_.offsets.next();
  for (const LateMarkers& markers : late_markers_) {
    end = std::min(end, markers.first_offset);
    log_.storage.syncs->want(log_, std::min(markers.end_offset, log_.offsets.written_end().offset));
    log_.storage.appends->mark_dirty(log_);  // The end of the iteration starts the sync.
  }
  return end;
}

void LogCompaction::note_late_marker(const CompletedTransaction& completed) {
  forget_durable_markers();
  if (late_markers_.empty() || late_markers_.back().end_offset <= log_.newest_segment().base_offset())
    late_markers_.push_back({.first_offset = completed.first.offset});
  LateMarkers& markers = late_markers_.back();
  markers.first_offset = std::min(markers.first_offset, completed.first.offset);
  markers.end_offset = completed.last_offset + 1;
}

// A rollback or a truncation may have removed a marker, so the log can end before it. A round reads it from the file.
void LogCompaction::forget_durable_markers() {
  const int64_t durable = std::min(log_.sync.durable_end().offset, log_.offsets.file_end().offset);
  std::erase_if(late_markers_,
                [&](const LateMarkers& it) { return std::min(it.end_offset, log_.offsets.next()) <= durable; });
}

// A removed segment may be put back, so the tombstones after it have to stay.
std::optional<CompactionPlan> LogCompaction::plan(int64_t now_ms, const LogPosition& stable) {
  if (may_mistake_aborted_records(log_) && !has_unfinished_swap()) return std::nullopt;
  std::optional<CompactionPlan> plan = next_plan(now_ms, stable);
  for (size_t i = 0; plan && i < plan->segments.size(); ++i) {
    const CompactionPlan::Source& source = plan->segments[i];
    if (source.end > log_.offsets.start() && stops_compaction(log_, log_.segments[i])) {
      return next_plan(now_ms, {source.base_offset, source.base_offset, 0});
    }
  }
  return plan;
}

uint64_t LogCompaction::bytes_due(std::optional<int64_t> round_end, int64_t stable_offset) const {
  const SegmentList& segments = log_.segments;
  if (!log_.access.may(Activity::kBookkeeping)) return 0;
  uint64_t clean = 0;
  uint64_t dirty = 0;
  for (size_t i = 0; i + 1 < segments.size() && segments[i + 1].base_offset() <= stable_offset; ++i) {
    (segments[i + 1].base_offset() > round_end.value_or(clean_end()) ? dirty : clean) += segments[i].size();
  }
  if (round_end) return dirty;
  const double min_dirty = log_.config.min_cleanable_dirty_ratio * static_cast<double>(clean + dirty);
  return static_cast<double>(dirty) > min_dirty ? clean + dirty : 0;
}

std::optional<CompactionPlan> LogCompaction::next_plan(int64_t now_ms, const LogPosition& stable) {
  // A round syncs the directory, and a failed sync is never retried.
  if (!log_.access.may(Activity::kCompaction) || log_.storage.files->unsynced().failure_of(*log_.directory) < 0)
    return std::nullopt;
  if (unfinished_swap_) return empty_plan();
  if (!log_.config.compact_policy || log_.segments.size() < 2) return std::nullopt;
  CompactionPlan plan = empty_plan();
  uint64_t clean = 0, dirty = 0;
  bool late = false;
  uint64_t check_budget = kTransactionCheckBudget;
  // What a crash has recovery look at is not touched: transaction indexes are not on stable storage before.
  int64_t limit = std::min({stable.offset, log_.sync.recovery_point(), durable_outcomes_end()});
  for (size_t i = 0; i + 1 < log_.segments.size(); ++i) {
    Segment& segment = log_.segments[i];
    int64_t end = log_.segments[i + 1].base_offset();
    if (end > limit || !log_.segments[i + 1].name_durable()) break;
    if (!log_.storage.syncs->may_change_below(log_, end)) break;
    bool is_dirty = end > clean_end_;
    if (is_dirty && too_young(segment, now_ms, log_.config.min_compaction_lag_ms)) break;
    if (!check_transaction_index(log_, i, true, check_budget)) break;
    if (is_dirty && dirty == 0 && log_.config.max_compaction_lag_ms < now_ms) {
      Result<int64_t> first = segment.first_batch_timestamp();
      late = first && *first >= 0 && *first < now_ms - log_.config.max_compaction_lag_ms;
    }
    (is_dirty ? dirty : clean) += segment.size();
    plan.segments.push_back({segment.base_offset(), segment.size(), end});
    // A load finds a gap only between segments.
    auto ends_in = [end](const OffsetRange& gap) { return gap.begin < end && end <= gap.end; };
    if (std::ranges::any_of(log_.findings.gaps(), ends_in))
      plan.segments.back().merge_class = CompactionPlan::kNeverMerged;
    plan.end = end;
  }
  double ratio = dirty == 0 ? 0 : static_cast<double>(dirty) / static_cast<double>(clean + dirty);
  if (dirty == 0 || (!late && ratio <= log_.config.min_cleanable_dirty_ratio)) {
    // A log that was loaded with small clean segments, or whose merge failed, does not wait for new records.
    bool merge_due = merged_end_ < clean_end_ && !find_merge_groups(plan, plan.merge_candidates(clean_end_)).empty();
    return merge_due ? std::optional(std::move(plan)) : std::nullopt;
  }
  plan.merge_only = false;
  for (size_t i = plan.segments.size(); i < log_.segments.size(); ++i) {
    int64_t end = log_.segments.end_of(i, log_.offsets.next());
    plan.later_segments.push_back({log_.segments[i].base_offset(), log_.segments[i].file_end(), end});
  }
  plan.producers = log_.producers.state().map();
  plan.snapshots = log_.producers.snapshots();
  // The round's audit reports a damaged index, if it has an entry that the round needs.
  Status found = find_aborted_behind(log_.segments, plan.end, plan.aborted);
  if (!found && found.error().code != EBADMSG) return std::nullopt;
  plan.now_ms = now_ms;
  plan.delete_retention_ms = log_.config.delete_retention_ms;
  for (uint64_t& word : plan.secret) word = log_.storage.loop.io().random();
  return plan;
}

}  // namespace pelton::storage
